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
from typing import Any, Generic, TypeVar, cast

from . import _client, _files, _keys, _lease, _lock, _watch
from ._addresses import Location
from ._async_source import AsyncFile, AsyncSource, is_asynchronous
from ._blocks import BLOCK_BYTES
from ._bridge import (
    Calls,
    Opening,
    awaitable,
    closing,
    in_thread,
    is_admitted,
    iterable,
    on_this_loop,
    shielded,
    wait_for,
    wait_for_turn,
)
from ._cancel import on_cancel
from ._collection import Collection
from ._entries import Change, E, FileEntry, KeyEntry, Moment
from ._errors import DeadlineError
from ._gate import Turn
from ._records import Fenced
from ._transport import Token

__all__ = ["Client", "File", "Files", "Keys", "Lease", "Lock", "Watch", "connect"]

_Held = TypeVar("_Held", bound=_lease.Renewed)
_Self = TypeVar("_Self", bound="_Renewed[Any]")

#: How many locks and leases a client requests at a time, and how many it releases.
_REQUESTS_MAX = 16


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

    transact = awaitable(_client.Client.transact)

    def lease(
        self, ttl: float, *, on_lost: Callable[[], object] | None = None, timeout: float | None = None
    ) -> Opening[Lease]:
        """Grants a lease that renews itself. ``on_lost`` runs on the event loop."""

        async def grant() -> Lease:
            notify = on_this_loop(on_lost)
            lease = await self._hold(
                timeout, lambda left, _: self._plain.lease(ttl, on_lost=notify, timeout=left)
            )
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
            wait = _lock.Wait(self._plain._keepers.current(), name, ttl, value, timeout)
            notify = on_this_loop(on_lost)
            with Turn(wait.keeper.queue_for(name)) as turn:
                for seconds in wait.pauses(turn):
                    if await is_admitted(turn, seconds):
                        break
                lock = await self._hold(wait.timeout, lambda _, finish: wait.contend(turn, notify, finish))
            return Lock(lock, self._releases)

        return Opening(acquire())

    async def _hold(
        self, timeout: float | None, acquire: Callable[[float, Callable[[], None]], _Held]
    ) -> _Held:
        """``acquire`` gets the seconds that are left, and a function that makes room for other requests."""

        def finish() -> None:
            request.arrive()
            request.leave()

        with self._requests.turn() as request:
            left = await wait_for_turn(request, self._plain._connection.seconds_of(timeout))
            held = await in_thread(lambda: acquire(left, finish), _lease.Renewed._revoke_in_background)
            finish()
        return held

    async def close(self) -> None:
        """Ends all calls and watches. Locks and leases that are held then expire."""
        await closing(self._plain.close)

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
        watch = self._plain.watch
        return Watch(
            watch(prefix, exact=exact, every_change=every_change, progress=progress, timeout=timeout)
        )


class Keys(_Collection[KeyEntry]):
    """Has the methods of ``surfstore.Keys``."""

    entry = awaitable(_keys.Keys.entry)
    list = iterable(_keys.Keys.list)
    versions = iterable(_keys.Keys.versions)
    get = awaitable(_keys.Keys.get)
    get_bytes = awaitable(_keys.Keys.get_bytes)
    get_json = awaitable(_keys.Keys.get_json)
    set = awaitable(_keys.Keys.set)
    update = awaitable(_keys.Keys.update)


class Files(_Collection[FileEntry]):
    """Has the methods of ``surfstore.Files``."""

    _plain: _files.Files

    entry = awaitable(_files.Files.entry)
    list = iterable(_files.Files.list)
    versions = iterable(_files.Files.versions)
    read = awaitable(_files.Files.read)
    move = awaitable(_files.Files.move)

    def open(self, name: str, *, at: Moment | None = None, timeout: float | None = None) -> Opening[File]:
        """Opens one version of a file for reading in bounded memory. Raises NotFoundError."""
        files, calls = self._plain, self._calls
        return Opening(calls.run(lambda: File(files.open(name, at=at, timeout=timeout), calls)))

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
        write = functools.partial(
            self._plain.write, name, size=size, if_revision=if_revision, lock=lock, note=note, timeout=timeout
        )
        if isinstance(content, File):
            content = content._file
        if not is_asynchronous(content):
            return await self._calls.run(lambda: write(cast("_files.Content", content)))
        async with AsyncSource(content, size, self._plain._connection.transport.closed) as parts:
            # The source may itself wait for a call of this client, so this call is outside the limit.
            return await in_thread(lambda: write(parts, size=size or 0))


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
        await closing(self._file.close)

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
    def __init__(self, held: _Held, releases: Calls | None) -> None:
        self._held, self._releases = held, releases or Calls()

    @property
    def is_held(self) -> bool:
        return self._held.is_held

    async def wait_lost(self, timeout: float | None = None) -> bool:
        """Waits until it is lost or released, or the client is closed. Returns False after the timeout."""
        return await wait_for(self._held._ended, self._held._limit_of_wait(timeout)) or not self.is_held

    async def __aenter__(self: _Self) -> _Self:
        self._held.__enter__()
        return self

    async def __aexit__(self, kind: type[BaseException] | None, *_: object) -> None:
        if not self.is_held:
            return
        revoked = self._held._revoke_in_background()
        # As after Ctrl-C, a canceled task does not wait through an outage.
        is_canceled = kind in (asyncio.CancelledError, GeneratorExit, KeyboardInterrupt)
        try:
            await wait_for(revoked, _lease.BRIEF_SECONDS if is_canceled else self._held._exit_seconds)
        except asyncio.CancelledError:
            await wait_for(revoked, _lease.BRIEF_SECONDS)
            raise
        if not is_canceled:
            self._held._linger(revoked)

    async def _release(self, release: Callable[[float], bool], timeout: float | None) -> bool:
        """If the call cannot begin, the keeper revokes the lease instead."""
        try:
            with self._releases.turn() as turn:
                left = await wait_for_turn(turn, self._held._connection.seconds_of(timeout))
                was_held = await shielded(lambda: release(left))
                turn.arrive()
                return was_held
        except DeadlineError as error:
            if self.is_held:
                self._held._revoke_in_background()
                error.may_have_applied = True
            raise
        except asyncio.CancelledError:
            await self.__aexit__(asyncio.CancelledError)
            raise
        except RuntimeError:
            if not self.is_held:
                raise
            await self.__aexit__(None)
            return True


class Lease(_Renewed[_lease.Lease]):
    """Has the members of ``surfstore.Lease``."""

    def __init__(self, lease: _lease.Lease, releases: Calls | None = None) -> None:
        super().__init__(lease, releases)
        self.id = lease.id

    async def revoke(self, *, timeout: float | None = None) -> bool:
        return await self._release(lambda left: self._held.revoke(timeout=left), timeout)


class Lock(_Renewed[_lock.Lock]):
    """Has the members of ``surfstore.Lock``."""

    def __init__(self, lock: _lock.Lock, releases: Calls | None = None) -> None:
        super().__init__(lock, releases)
        self.name, self.revision, self.fence = lock.name, lock.revision, lock.fence

    async def release(self, *, timeout: float | None = None) -> bool:
        return await self._release(lambda left: self._held.release(timeout=left), timeout)
