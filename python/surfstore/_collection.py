"""The methods that keys and files share."""

from __future__ import annotations

import contextlib
from collections.abc import Generator, Iterator
from datetime import datetime
from typing import ClassVar, Generic

from ._connection import Connection
from ._entries import Author, Change, E, Json, Moment, bytes_of_name, encode_moment, is_live
from ._errors import ClosedError, DeadlineError
from ._records import Fenced, conditional, follow, list_records, transact
from ._watch import Wait, Watch


class Collection(Generic[E]):
    """All reads are linearizable. ``timeout`` is in seconds, and applies to each request."""

    _of: ClassVar[str]

    def __init__(self, connection: Connection) -> None:
        self._connection = connection

    def entry(self, name: str, *, at: Moment | None = None, timeout: float | None = None) -> E | None:
        """Returns the entry of a name, which includes its revision, or None if the name does not exist."""
        query = {self._of: [require_name(name)], "at": encode_moment(at)}
        [record] = self._connection.call("/records", query, timeout)[self._of]
        return self._entry_of(record) if is_live(record) else None

    def list(
        self, prefix: str = "", *, at: Moment | None = None, timeout: float | None = None
    ) -> Iterator[E]:
        """Returns the entries under a prefix in the order of their names, all as of one revision."""
        query = {"of": self._of, "prefix": require_name(prefix), "at": encode_moment(at)}
        records = list_records(self._connection, query, timeout)
        records.sort(key=lambda record: bytes_of_name(record["name"]))
        return (self._entry_of(each) for each in records if is_live(each) and self._shows(each["name"]))

    def watch(
        self,
        prefix: str,
        *,
        exact: bool = False,
        every_change: bool = False,
        progress: bool = False,
        timeout: float | None = None,
    ) -> Watch[E]:
        """Yields the current entries under a prefix, and then their changes, until it is closed.

        The watch waits through outages, and may repeat entries afterwards. ``exact`` selects only that name.
        ``every_change`` skips no intermediate state, and needs a history. ``progress`` also marks the end
        of the current entries, and of each later group of whole transactions. A wait of more than
        ``timeout`` for the next change raises DeadlineError, after which the watch can be continued.
        """
        wait = Wait(timeout)
        return Watch(self._changes(prefix, exact, every_change, progress, wait), wait)

    def _changes(
        self, prefix: str, exact: bool, every_change: bool, progress: bool, wait: Wait
    ) -> Generator[Change[E] | DeadlineError, None, None]:
        query = {"of": self._of, "name" if exact else "prefix": require_name(prefix)}
        known: set[str] = set()
        # The known names that a new listing has not confirmed yet.
        unconfirmed: set[str] = set()
        has_news = False
        with contextlib.suppress(ClosedError):
            for outcome in follow(self._connection, {**query, "every_change": every_change}, wait):
                if isinstance(outcome, DeadlineError):
                    yield outcome
                    continue
                page, is_reset = outcome
                records, revision = page["records"], page["revision"]
                unconfirmed = set(known) if is_reset else unconfirmed
                unconfirmed.difference_update(record["name"] for record in records)
                if not page["more"]:
                    records += [{"name": name, "revision": revision, "removed": True} for name in unconfirmed]
                    unconfirmed.clear()
                has_news = has_news or is_reset or bool(records)
                for change in (self._change_of(each) for each in records if self._shows(each["name"])):
                    if change.type == "set" or change.name in known:
                        (known.add if change.type == "set" else known.remove)(change.name)
                        yield change
                if progress and has_news and not page["more"]:
                    has_news = False
                    yield Change("progress", "", revision)

    def versions(self, name: str, *, timeout: float | None = None) -> Iterator[Change[E]]:
        """Yields the versions of a name that the history has, newest first."""
        query: Json = {"of": self._of, "name": require_name(name)}
        while True:
            page = self._connection.call("/versions", query, timeout)
            yield from map(self._change_of, page["versions"])
            if not page["more"]:
                return
            query["before"] = page["versions"][-1]["revision"]

    def delete(
        self,
        name: str,
        *,
        if_revision: int | None = None,
        lock: Fenced | None = None,
        note: str | None = None,
        timeout: float | None = None,
    ) -> None:
        """Deletes a name, if it exists."""
        step = conditional({self._of[:-1]: require_name(name), "delete": True}, if_revision)
        transact(self._connection, [step], lock, note, timeout)

    def _entry_of(self, record: Json) -> E:
        raise NotImplementedError

    def _shows(self, name: str) -> bool:
        return True

    def _change_of(self, record: Json) -> Change[E]:
        entry = self._entry_of(record) if is_live(record) else None
        author, time = record.get("author"), record.get("time")
        return Change(
            "delete" if entry is None else "set",
            record["name"],
            record["revision"],
            entry,
            author and Author(author["kind"], author["name"]),
            record.get("note"),
            time and datetime.fromisoformat(time.replace("Z", "+00:00")),
        )


def require_name(name: str) -> str:
    if not isinstance(name, str):
        raise TypeError(f"a name must be str, not {type(name).__name__}")
    return name
