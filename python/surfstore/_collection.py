"""The methods that keys and files share."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from datetime import datetime
from typing import ClassVar, Generic

from ._connection import Connection
from ._driver import Call, blocking, run
from ._entries import Author, Change, E, Json, Moment, bytes_of_name, encode_moment, is_live, require_name
from ._records import Fenced, conditional, list_records, transact
from ._watch import Feed, Watch


class Collection(Generic[E]):
    """All reads are linearizable. ``timeout`` is in seconds, and applies to each request."""

    _of: ClassVar[str]

    def __init__(self, connection: Connection) -> None:
        self._connection = connection

    @blocking
    async def entry(self, name: str, *, at: Moment | None = None, timeout: float | None = None) -> E | None:
        """Returns the entry of a name, which includes its revision, or None if the name does not exist."""
        return await self._read_entry(name, at, timeout)

    @blocking
    async def list(
        self, prefix: str = "", *, at: Moment | None = None, timeout: float | None = None
    ) -> Iterator[E]:
        """Returns the entries under a prefix in the order of their names, all as of one revision."""
        query = {"of": self._of, "prefix": require_name(prefix), "at": encode_moment(at)}
        records, _ = await list_records(self._connection, query, timeout)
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
        return Watch(self._feed(prefix, exact, every_change, progress, timeout))

    def versions(self, name: str, *, timeout: float | None = None) -> Iterator[Change[E]]:
        """Yields the versions of a name that the history has, newest first."""
        read_page = self._version_pages(name, timeout)
        while changes := run(read_page()):
            yield from changes

    @blocking
    async def delete(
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
        await transact(self._connection, [step], lock, note, timeout)

    async def _read_entry(self, name: str, at: Moment | None, timeout: float | None) -> E | None:
        query = {self._of: [require_name(name)], "at": encode_moment(at)}
        [record] = (await self._connection.call("/records", query, timeout))[self._of]
        return self._entry_of(record) if is_live(record) else None

    def _feed(
        self, prefix: str, exact: bool, every_change: bool, progress: bool, timeout: float | None
    ) -> Feed[E]:
        def convert(record: Json) -> Change[E] | None:
            return self._change_of(record) if self._shows(record["name"]) else None

        query = {"of": self._of, "name" if exact else "prefix": prefix, "every_change": every_change}
        return Feed(self._connection, query, convert, progress, timeout)

    def _version_pages(self, name: str, timeout: float | None) -> Callable[[], Call[Sequence[Change[E]]]]:
        """Returns a function that reads the next page, which is empty after the last one."""
        query: Json = {"of": self._of, "name": require_name(name)}

        async def read_page() -> Sequence[Change[E]]:
            if not query:
                return []
            page = await self._connection.call("/versions", query, timeout)
            if page["more"]:
                query["before"] = page["versions"][-1]["revision"]
            else:
                query.clear()
            return [self._change_of(each) for each in page["versions"]]

        return read_page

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
