"""Follows a change feed, and offers it as a generator whose wait can be ended."""

from __future__ import annotations

import contextlib
import math
import time
import types
from collections.abc import Callable, Generator, Iterator
from typing import TYPE_CHECKING, Any, Generic

from ._connection import Connection
from ._driver import Event, run
from ._entries import Change, E, Json, require_name
from ._errors import ClosedError, DeadlineError, Error
from ._records import POLL_SECONDS


class Feed(Generic[E]):
    """A listing, and then its changes. ``convert`` returns None for a record that is hidden."""

    def __init__(
        self,
        connection: Connection,
        query: Json,
        convert: Callable[[Json], Change[E] | None],
        progress: bool,
        timeout: float | None,
    ) -> None:
        self._connection, self._query, self._progress = connection, query, progress
        self._convert: Callable[[Json], Change[E] | None] = convert
        self._timeout = math.inf if timeout is None else timeout
        self.closed = Event()
        self._position: Json = {}
        self._changes: Iterator[Change[E]] = iter(())
        self._has_more, self._has_news = True, False
        self._known: set[str] = set()
        #: The known names that a new listing has not confirmed yet.
        self._unconfirmed: set[str] = set()

    async def next(self) -> Change[E] | None:
        """Returns None once the feed or the client is closed. The feed continues after a DeadlineError."""
        end, has_asked = time.monotonic() + self._timeout, False
        try:
            while not self.closed.is_set():
                if change := next(self._changes, None):
                    return change
                if has_asked and not self._has_more and end <= time.monotonic():
                    raise DeadlineError("nothing has changed within the timeout of the watch")
                await self._read_page(max(0, end - time.monotonic()))
                has_asked = True
        except Error as error:
            # Closing can cut an answer short.
            if not isinstance(error, ClosedError) and not self.closed.is_set():
                raise
        return None

    async def _read_page(self, seconds: float) -> None:
        require_name(self._query.get("name", self._query.get("prefix")))
        poll = {} if self._has_more else {"wait_ms": math.ceil(min(POLL_SECONDS, seconds) * 1000)}
        members = {**self._query, **self._position, **poll, "binary_names": True}
        try:
            page = await self._connection.call("/feed", members, max(seconds, 1), canceled=self.closed)
        except Error as error:
            if error.code != "cursorRefused" or not self._position or self._query["every_change"]:
                raise
            self._position, self._has_more = {}, True
        else:
            self._changes = self._changes_in(page, is_reset=not self._position)
            self._position, self._has_more = {"cursor": page["cursor"]}, page["more"]

    def _changes_in(self, page: Json, is_reset: bool) -> Iterator[Change[E]]:
        records, revision, known = page["records"], page["revision"], self._known
        if is_reset:
            self._unconfirmed = set(known)
        self._unconfirmed.difference_update(record["name"] for record in records)
        if not page["more"]:
            records += [{"name": name, "revision": revision, "removed": True} for name in self._unconfirmed]
            self._unconfirmed.clear()
        self._has_news = self._has_news or is_reset or bool(records)
        for change in filter(None, map(self._convert, records)):
            if change.type == "set" or change.name in known:
                (known.add if change.type == "set" else known.remove)(change.name)
                yield change
        if self._progress and self._has_news and not page["more"]:
            self._has_news = False
            yield Change("progress", "", revision)


def _generate(feed: Feed[E]) -> Generator[Change[E] | DeadlineError, None, None]:
    """Yields a DeadlineError, because raising it would end the generator."""
    outcome: Change[E] | DeadlineError | None
    while True:
        try:
            outcome = run(feed.next())
        except DeadlineError as error:
            outcome = error
        if outcome is None:
            return
        yield outcome


class Watch(Generator[Change[E], None, None], Generic[E]):
    """Unlike a plain generator, it can be closed while another thread waits in it. ``with`` closes it."""

    def __init__(self, feed: Feed[E]) -> None:
        self._changes: Generator[Change[E] | DeadlineError, None, None] = _generate(feed)
        self._closed = feed.closed

    def send(self, value: None) -> Change[E]:
        return self._resume(self._changes.send, value)

    def throw(self, *exception: Any) -> Change[E]:
        return self._resume(self._changes.throw, *exception)

    def close(self) -> None:
        self._closed.set()
        # A generator that is running ends by itself.
        with contextlib.suppress(ValueError):
            self._changes.close()

    def __enter__(self) -> Watch[E]:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _resume(self, step: Callable[..., Change[E] | DeadlineError], *args: object) -> Change[E]:
        was_closed = self._closed.is_set()
        try:
            outcome = step(*args)
        except (Error, ValueError):
            # Closing can cut an answer short, or coincide with this call.
            if not self._closed.is_set() or (was_closed and step == self._changes.throw):
                raise
        if self._closed.is_set():
            raise StopIteration
        if isinstance(outcome, DeadlineError):
            raise outcome
        return outcome

    if not TYPE_CHECKING:
        # Frameworks recognize a stream with ``inspect.isgenerator``.
        __class__ = types.GeneratorType

        def __getattr__(self, name):
            return getattr(object.__getattribute__(self, "_changes"), name)
