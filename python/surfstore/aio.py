"""The client for asyncio. It has the calls of ``surfstore``, and canceling a task ends its call.

async with surfstore.aio.connect("localhost:9001") as client:
    await client.keys.set("color", "red")
"""

from __future__ import annotations

import asyncio
import os
from collections.abc import AsyncIterable, AsyncIterator, Callable
from typing import Any, Generic, TypeVar

from . import _client, _files, _keys, _lease, _lock, _watch
from ._addresses import Location
from ._async_source import AsyncFile, is_asynchronous, source_of
from ._blocks import BLOCK_BYTES, Download
from ._collection import Collection
from ._driver import coroutine_of
from ._entries import Change, E, FileEntry, KeyEntry, Moment
from ._errors import DeadlineError
from ._gate import Gate, Turn
from ._loop import Calls, Opening, awaitable, on_this_loop, use_loop
from ._records import Fenced
from ._transport import Token

__all__ = ["Client", "File", "Files", "Keys", "Lease", "Lock", "Watch", "connect"]

_Held = TypeVar("_Held", _lease.Lease, _lock.Lock)
_Self = TypeVar("_Self", bound="_Renewed[Any]")

#: How many locks and leases a client requests at a time, and how many it releases.
_REQUESTS_MAX = 16
#: A listing returns control to the loop after this many entries.
_ENTRIES_PER_STEP = 1_000


def connect(
    cluster: Location | None = None,
    *,
    token: Token | None = None,
    ca: str | os.PathLike[str] | None = None,
    note: str = "",
    timeout: float | None = None,
) -> Client:
    """Like ``surfstore.connect``. It needs no ``await``, because the client connects at its first call."""
    return Client(_client.connect(cluster, token=token, ca=ca, note=note, timeout=timeout))


class Client:
    """The result of ``connect``. ``async with`` closes it."""

    def __init__(self, client: _client.Client) -> None:
        self._plain, self._calls = client, Calls()
        self._requests, self._releases = Calls(_REQUESTS_MAX), Calls(_REQUESTS_MAX)
        self.keys = Keys(client.keys, self._calls)
        self.files = Files(client.files, self._calls)

    call = awaitable(_client.Client.call)
    transact = awaitable(_client.Client.transact)

    def lease(
        self, ttl: float, *, on_lost: Callable[[], object] | None = None, timeout: float | None = None
    ) -> Opening[Lease]:
        """Grants a lease that renews itself. ``on_lost`` runs on the event loop."""

        async def grant() -> Lease:
            use_loop()
            lease = _lease.Lease(self._plain._keepers.current(), ttl, on_this_loop(on_lost))
            with self._requests.turn() as request:
                await lease._grant(
                    await request.wait_while_moving(self._plain._connection.seconds_of(timeout))
                )
                request.arrive()
            return Lease(lease, self._releases)

        return Opening(grant())

    def lock(
        self,
        name: str,
        *,
        ttl: float = 10,
        value: str | None = None,
        on_lost: Callable[[], object] | None = None,
        timeout: float | None = None,
    ) -> Opening[Lock]:
        """Acquires a fair lock. A canceled wait leaves the queue. ``on_lost`` runs on the event loop."""

        async def acquire() -> Lock:
            use_loop()
            wait = _lock.Wait(self._plain._keepers.current(), name, ttl, value, timeout)
            return Lock(await wait.acquire(on_this_loop(on_lost), self._requests.turn()), self._releases)

        return Opening(acquire())

    async def close(self) -> None:
        """Ends all calls and watches. Locks and leases that are held then expire."""
        self._plain.close()
        # The program may end now. ``on_lost`` takes one step of the loop to become a task, and one to run.
        await asyncio.sleep(0)
        await asyncio.sleep(0)

    async def __aenter__(self) -> Client:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    def __reduce__(self) -> tuple[object, ...]:
        return Client, (self._plain,)


class _Collection(Generic[E]):
    def __init__(self, collection: Collection[E], calls: Calls) -> None:
        self._plain: Collection[E] = collection
        self._calls = calls

    delete = awaitable(Collection.delete)

    def __reduce__(self) -> tuple[object, ...]:
        return type(self), (self._plain, Calls())

    def watch(
        self,
        prefix: str,
        *,
        exact: bool = False,
        every_change: bool = False,
        progress: bool = False,
        timeout: float | None = None,
    ) -> Watch[E]:
        """Yields the current entries under a prefix, and then their changes, to ``async for``."""
        return Watch(self._plain._feed(prefix, exact, every_change, progress, timeout))

    async def list(
        self, prefix: str = "", *, at: Moment | None = None, timeout: float | None = None
    ) -> AsyncIterator[E]:
        """Yields the entries under a prefix in the order of their names, all as of one revision."""
        entries = await self._calls.run(
            coroutine_of(Collection.list), self._plain, prefix, at=at, timeout=timeout
        )
        for count, entry in enumerate(entries, 1):
            yield entry
            if count % _ENTRIES_PER_STEP == 0:
                await asyncio.sleep(0)

    async def versions(self, name: str, *, timeout: float | None = None) -> AsyncIterator[Change[E]]:
        """Yields the versions of a name that the history has, newest first."""
        read_page = self._plain._version_pages(name, timeout)
        while changes := await self._calls.run(read_page):
            for change in changes:
                yield change


class Keys(_Collection[KeyEntry]):
    """Has the methods of ``surfstore.Keys``."""

    entry = awaitable(_keys.Keys.entry)
    get = awaitable(_keys.Keys.get)
    get_bytes = awaitable(_keys.Keys.get_bytes)
    get_json = awaitable(_keys.Keys.get_json)
    set = awaitable(_keys.Keys.set)
    update = awaitable(_keys.Keys.update)


class Files(_Collection[FileEntry]):
    """Has the methods of ``surfstore.Files``."""

    _plain: _files.Files

    entry = awaitable(_files.Files.entry)
    read = awaitable(_files.Files.read)
    move = awaitable(_files.Files.move)

    def open(self, name: str, *, at: Moment | None = None, timeout: float | None = None) -> Opening[File]:
        """Opens one version of a file for reading in bounded memory. Raises NotFoundError."""

        async def begin() -> File:
            return File(await self._calls.run(self._plain._open, name, at, timeout), self._calls)

        return Opening(begin())

    async def write(
        self,
        name: str,
        content: _files.Content | AsyncIterable[bytes] | AsyncIterable[str] | AsyncFile,
        *,
        size: int | None = None,
        if_revision: int | None = None,
        lock: Fenced | None = None,
        note: str | None = None,
        timeout: float | None = None,
    ) -> int:
        """Replaces a file atomically. The content may also be an asynchronous file object or iterable."""
        use_loop()
        closed = self._plain._connection.transport.closed
        if isinstance(content, File):
            # The download is read within the turn of this call.
            download = content._require_open()
            source = source_of(download, 0 if download.is_empty and size is None else size, closed)
        else:
            source = source_of(content, size, closed)
            # The source may itself wait for a call of this client, so this call is outside the limit.
            if is_asynchronous(content):
                return await self._plain._write(name, source, if_revision, lock, note, timeout)
        return await self._calls.run(self._plain._write, name, source, if_revision, lock, note, timeout)


class File:
    """An open file. ``async for`` yields its content in parts of 64 KiB."""

    def __init__(self, download: Download, calls: Calls) -> None:
        self._download: Download | None = download
        self._calls, self._readers = calls, Gate(1)

    async def read(self, size: int = -1) -> bytes:
        use_loop()
        try:
            with Turn(self._readers) as turn:
                await turn.wait()
                return await self._calls.run(self._require_open().read, size)
        except asyncio.CancelledError:
            # A later read would skip the bytes of this one.
            self._download = None
            raise

    async def close(self) -> None:
        self._download = None

    def _require_open(self) -> Download:
        if self._download is None:
            raise ValueError("read of closed file")
        return self._download

    async def __aiter__(self) -> AsyncIterator[bytes]:
        while part := await self.read(BLOCK_BYTES):
            yield part

    async def __aenter__(self) -> File:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()


class Watch(Generic[E]):
    """Holds a socket only while a task waits in it. Canceling that wait closes the watch."""

    def __init__(self, feed: _watch.Feed[E]) -> None:
        self._feed: _watch.Feed[E] = feed
        self._is_waiting = False

    def __aiter__(self) -> Watch[E]:
        return self

    async def __anext__(self) -> Change[E]:
        if self._is_waiting:
            raise ValueError("another task is waiting in this watch")
        use_loop()
        self._is_waiting = True
        try:
            change = await self._feed.next()
        except BaseException as error:
            if not isinstance(error, DeadlineError):
                self._feed.closed.set()
            raise
        finally:
            self._is_waiting = False
        if change is None:
            raise StopAsyncIteration
        return change

    async def aclose(self) -> None:
        self._feed.closed.set()

    async def __aenter__(self) -> Watch[E]:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()


class _Renewed(Generic[_Held]):
    def __init__(self, held: _Held, releases: Calls | None) -> None:
        self._held: _Held = held
        self._releases = releases or Calls()

    @property
    def is_held(self) -> bool:
        return self._held.is_held

    async def wait_lost(self, timeout: float | None = None) -> bool:
        """Waits until it is lost or released, or the client is closed. Returns False after the timeout."""
        use_loop()
        return await coroutine_of(_lease.Renewed.wait_lost)(self._held, timeout)

    async def __aenter__(self: _Self) -> _Self:
        self._held.__enter__()
        return self

    async def __aexit__(self, kind: type[BaseException] | None, *_: object) -> None:
        use_loop()
        is_interrupted = kind in (asyncio.CancelledError, GeneratorExit, KeyboardInterrupt)
        await self._held._leave(is_interrupted, self._releases.turn())

    async def _release(self, timeout: float | None) -> bool:
        use_loop()
        return await self._held._release(timeout, self._releases.turn())


class Lease(_Renewed[_lease.Lease]):
    """Has the members of ``surfstore.Lease``."""

    def __init__(self, lease: _lease.Lease, releases: Calls | None = None) -> None:
        super().__init__(lease, releases)
        self.id = lease.id

    async def revoke(self, *, timeout: float | None = None) -> bool:
        return await self._release(timeout)


class Lock(_Renewed[_lock.Lock]):
    """Has the members of ``surfstore.Lock``."""

    def __init__(self, lock: _lock.Lock, releases: Calls | None = None) -> None:
        super().__init__(lock, releases)
        self.name, self.revision, self.fence = lock.name, lock.revision, lock.fence

    async def release(self, *, timeout: float | None = None) -> bool:
        return await self._release(timeout)
