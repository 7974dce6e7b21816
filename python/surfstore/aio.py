"""The client for asyncio. It has the calls of ``surfstore``, and canceling a task ends its call.

async with surfstore.aio.connect("localhost:9001") as client:
    await client.keys.set("color", "red")
"""

from __future__ import annotations

import asyncio
import functools
import io
import os
from collections.abc import AsyncIterable, AsyncIterator, Callable
from typing import Any, Generic, TypeVar

from . import _client, _files, _keys, _lease, _lock, _watch
from ._addresses import Location
from ._blocks import BLOCK_BYTES
from ._bridge import Calls, Opening, in_thread, on_this_loop, read_from_loop, shielded
from ._cancel import on_cancel
from ._collection import Collection
from ._entries import Change, E, FileEntry, KeyEntry, Moment
from ._records import Fenced
from ._transport import Token

__all__ = ["Client", "File", "Files", "Keys", "Lease", "Lock", "Watch", "connect"]

_Held = TypeVar("_Held", bound=_lease.Renewed)
_Self = TypeVar("_Self", bound="_Renewed[Any]")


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
        self._client, calls = client, Calls()
        self.keys = Keys(client.keys, calls)
        self.files = Files(client.files, calls)
        self.transact = calls.awaitable(client.transact)

    def lease(
        self, ttl: float, *, on_lost: Callable[[], object] | None = None, timeout: float | None = None
    ) -> Opening[Lease]:
        """Grants a lease that renews itself. ``on_lost`` runs on the event loop."""
        return Opening(_hold(Lease, functools.partial(self._client.lease, ttl, timeout=timeout), on_lost))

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
        acquire = functools.partial(self._client.lock, name, ttl=ttl, value=value, timeout=timeout)
        return Opening(_hold(Lock, acquire, on_lost))

    async def close(self) -> None:
        """Ends all calls and watches. Locks and leases that are held then expire."""
        await shielded(self._client.close)

    async def __aenter__(self) -> Client:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    def __reduce__(self) -> tuple[object, ...]:
        return Client, (self._client,)


class _Collection(Generic[E]):
    def __init__(self, collection: Collection[E], calls: Calls) -> None:
        self._collection: Collection[E] = collection
        self.delete = calls.awaitable(collection.delete)

    def __reduce__(self) -> tuple[object, ...]:
        return type(self), (self._collection, Calls())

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
        watch = self._collection.watch
        return Watch(
            watch(prefix, exact=exact, every_change=every_change, progress=progress, timeout=timeout)
        )


class Keys(_Collection[KeyEntry]):
    """Has the methods of ``surfstore.Keys``."""

    def __init__(self, keys: _keys.Keys, calls: Calls) -> None:
        super().__init__(keys, calls)
        self.entry = calls.awaitable(keys.entry)
        self.list = calls.iterable(keys.list)
        self.versions = calls.iterable(keys.versions)
        self.get = calls.awaitable(keys.get)
        self.get_bytes = calls.awaitable(keys.get_bytes)
        self.get_json = calls.awaitable(keys.get_json)
        self.set = calls.awaitable(keys.set)
        self.update = calls.awaitable(keys.update)


class Files(_Collection[FileEntry]):
    """Has the methods of ``surfstore.Files``."""

    def __init__(self, files: _files.Files, calls: Calls) -> None:
        super().__init__(files, calls)
        self._files, self._calls = files, calls
        self.entry = calls.awaitable(files.entry)
        self.list = calls.iterable(files.list)
        self.versions = calls.iterable(files.versions)
        self.read = calls.awaitable(files.read)
        self.move = calls.awaitable(files.move)

    def open(self, name: str, *, at: Moment | None = None, timeout: float | None = None) -> Opening[File]:
        """Opens one version of a file for reading in bounded memory. Raises NotFoundError."""
        files, calls = self._files, self._calls
        return Opening(calls.run(lambda: File(files.open(name, at=at, timeout=timeout), calls)))

    async def write(
        self,
        name: str,
        content: _files.Content | AsyncIterable[bytes] | AsyncIterable[str],
        *,
        size: int | None = None,
        if_revision: int | None = None,
        lock: Fenced | None = None,
        note: str | None = None,
        timeout: float | None = None,
    ) -> int:
        """Replaces a file atomically. An asynchronous iterable can be the content of only one write."""
        write = functools.partial(
            self._files.write, name, size=size, if_revision=if_revision, lock=lock, note=note, timeout=timeout
        )
        if not isinstance(content, AsyncIterable):
            return await self._calls.run(lambda: write(content))
        parts = read_from_loop(content, asyncio.get_running_loop(), self._files._connection.transport.closed)
        # The source may itself wait for a call of this client, so this call is outside the limit.
        return await in_thread(lambda: write(parts))


class File:
    """An open file. ``async for`` yields its content in parts of 64 KiB."""

    def __init__(self, file: io.BufferedReader, calls: Calls) -> None:
        self._file, self._calls = file, calls

    async def read(self, size: int = -1) -> bytes:
        try:
            return await self._calls.run(lambda: self._file.read(size))
        except asyncio.CancelledError:
            # A later read would skip the bytes of this one.
            self._file.raw.close()
            raise

    async def close(self) -> None:
        await shielded(self._file.close)

    async def __aiter__(self) -> AsyncIterator[bytes]:
        while part := await self.read(BLOCK_BYTES):
            yield part

    async def __aenter__(self) -> File:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()


class Watch(Generic[E]):
    """Holds a thread and a socket only while a task waits in it. Canceling that wait closes the watch."""

    def __init__(self, watch: _watch.Watch[E]) -> None:
        self._watch: _watch.Watch[E] = watch

    def __aiter__(self) -> Watch[E]:
        return self

    async def __anext__(self) -> Change[E]:
        def wait() -> Change[E] | None:
            with on_cancel(self._watch.close):
                return next(self._watch, None)

        change = await in_thread(wait, discard=lambda _: self._watch.close())
        if change is None:
            raise StopAsyncIteration
        return change

    async def aclose(self) -> None:
        self._watch.close()

    async def __aenter__(self) -> Watch[E]:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()


class _Renewed(Generic[_Held]):
    def __init__(self, held: _Held) -> None:
        self._held = held

    @property
    def is_held(self) -> bool:
        return self._held.is_held

    async def wait_lost(self, timeout: float | None = None) -> bool:
        """Waits until it is lost or released, or the client is closed. Returns False after the timeout."""
        return await in_thread(lambda: self._held.wait_lost(timeout))

    async def __aenter__(self: _Self) -> _Self:
        self._held.__enter__()
        return self

    async def __aexit__(self, kind: type[BaseException] | None, *_: object) -> None:
        # As after Ctrl-C, a canceled task does not wait through an outage.
        reason = KeyboardInterrupt if kind in (asyncio.CancelledError, GeneratorExit) else kind
        await shielded(lambda: self._held.__exit__(reason))


class Lease(_Renewed[_lease.Lease]):
    """Has the members of ``surfstore.Lease``."""

    def __init__(self, lease: _lease.Lease) -> None:
        super().__init__(lease)
        self.id = lease.id

    async def revoke(self, *, timeout: float | None = None) -> bool:
        return await shielded(lambda: self._held.revoke(timeout=timeout))


class Lock(_Renewed[_lock.Lock]):
    """Has the members of ``surfstore.Lock``."""

    def __init__(self, lock: _lock.Lock) -> None:
        super().__init__(lock)
        self.name, self.revision, self.fence = lock.name, lock.revision, lock.fence

    async def release(self, *, timeout: float | None = None) -> bool:
        return await shielded(lambda: self._held.release(timeout=timeout))


async def _hold(
    wrap: Callable[[_Held], _Self], acquire: Callable[..., _Held], on_lost: Callable[[], object] | None
) -> _Self:
    notify = on_this_loop(on_lost)
    return wrap(await in_thread(lambda: acquire(on_lost=notify), lambda held: held._revoke_quietly(0)))
