"""Reads the content of ``files.write`` for an event loop."""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import inspect
import io
import os
from collections.abc import AsyncIterable, Callable
from typing import Any, Protocol, TypeVar

from ._blocks import BLOCK_BYTES
from ._driver import Call, Event, run
from ._errors import ClosedError, RefusedError
from ._loop import Job
from ._source import TRUNCATED, Readable, Source, claim, encode, refuse_empty, refuse_short, release
from ._workers import Workers

T = TypeVar("T")

#: How long a canceled task waits for the clean-up of its source, which continues afterwards.
_CLEAN_UP_SECONDS = 0.5
_IN_MEMORY = (str, bytes, bytearray, memoryview, list, tuple, io.BytesIO, io.StringIO)
#: A source that never waits returns control to the loop after this many parts.
_PARTS_PER_STEP = 1_000
#: The ``read`` of an iterable may also take a page or a timeout. aiofiles passes on ``*args``.
_NAMES_OF_SIZE = ("n", "size", "amt", "length", "nbytes", "num_bytes", "max_bytes", "args")


class AsyncFile(Protocol):
    """A file object whose ``read`` is a coroutine function."""

    async def read(self, size: int, /) -> bytes | str: ...


def source_of(content: object, size: int | None, closed: Event) -> Readable:
    if is_asynchronous(content):
        return AsyncSource(content, size, closed)
    return Source(content, size) if type(content) in _IN_MEMORY else SourceInThread(content, size)


def is_asynchronous(content: object) -> bool:
    return isinstance(content, AsyncIterable) or _is_file(content)


def _is_file(content: object) -> bool:
    """Iterating over a file yields lines. A subclass that has redefined only the iteration is no file."""
    read = getattr(content, "read", None)
    names = next((vars(each) for each in type(content).__mro__ if _defines_content(each)), {"read": None})
    if read is None or "read" not in names or not inspect.iscoroutinefunction(read):
        return False
    if not isinstance(content, AsyncIterable):
        return True
    with contextlib.suppress(ValueError):
        return next(iter(inspect.signature(read).parameters), None) in _NAMES_OF_SIZE
    return False


def _defines_content(kind: type) -> bool:
    return any(name in vars(kind) for name in ("read", "__aiter__", "__anext__"))


class SourceInThread:
    """Reads content that may block. It uses one thread, because a generator may be bound to its thread."""

    def __init__(self, content: object, size: int | None) -> None:
        self._stopped, self._stack = Event(), contextlib.AsyncExitStack()
        self._source = Source(content, size, self._stopped)
        self._thread, self._context = Workers("source", threads_max=1), contextvars.copy_context()

    async def __aenter__(self) -> int:
        self._thread.reserve(True)
        try:
            return await self._submit(lambda: self._stack.enter_async_context(self._source)).result()
        except BaseException as error:
            await self.__aexit__(type(error), error, None)
            raise

    async def read(self) -> bytes:
        return await self._submit(self._source.read).result()

    async def __aexit__(self, kind: type[BaseException] | None, *exception: Any) -> None:
        self._stopped.set()
        job = self._submit(lambda: self._stack.__aexit__(kind, *exception))
        self._thread.reserve(False)
        if kind is not GeneratorExit:
            await job.ended.wait(_CLEAN_UP_SECONDS if kind is asyncio.CancelledError else None)

    def _submit(self, work: Callable[[], Call[T]]) -> Job[T]:
        return Job(self._thread, self._context, lambda: run(work()))


class AsyncSource:
    """Reads an asynchronous file or iterable."""

    def __init__(self, content: Any, size: int | None, closed: Event) -> None:
        self._size = size
        self._content, self._closed = content, closed
        self._is_file = _is_file(content)
        #: The requests for the next block. None ends the reader.
        self._steps: asyncio.Queue[asyncio.Future[bytes] | None] = asyncio.Queue()
        self._is_stopped = self._is_claimed = self._is_touched = False
        self._start: int | None = None
        self._has_ended = False
        self._length = 0
        self._iterator: Any = None

    async def __aenter__(self) -> int:
        # One task reads everything, because a generator may keep a context or a cancel scope between parts.
        self._reader = asyncio.create_task(self._serve_steps())
        self._closing = asyncio.create_task(self._closed.wait())
        self._disk_bytes = self._size_on_disk()
        return self._size or 0

    async def __aexit__(self, kind: type[BaseException] | None, *_: object) -> None:
        self._is_stopped = True
        if kind is GeneratorExit:
            return
        self._closing.cancel()
        if self._start is None:
            self._reader.cancel()
        else:
            # A canceled read would continue in its thread, and move the position after the rewinding.
            self._steps.put_nowait(None)
        await asyncio.wait([self._reader], timeout=_CLEAN_UP_SECONDS)
        if self._is_claimed and (kind is None or not self._is_touched or await self._rewind()):
            release(self._content)

    async def _rewind(self) -> bool:
        """Gives up if a read has stalled."""
        if self._start is None or self._reader.cancel():
            return False
        with contextlib.suppress(Exception):
            await _result_of(self._content.seek(self._start))
            return await self._position() == self._start
        return False

    async def read(self) -> bytes:
        while not self._has_ended:
            if block := await self._next_block():
                return block
        if self._length < self._disk_bytes - (self._start or 0) and self._size_on_disk() < self._disk_bytes:
            raise RefusedError(TRUNCATED)
        # The body of aiohttp counts all bytes that it has ever had.
        is_whole = self._start == 0 or getattr(self._content, "total_bytes", None) == 0
        if self._length == 0 and self._size is None and not is_whole:
            refuse_empty(self._start)
        refuse_short(self._length, self._size)
        return b""

    async def _next_block(self) -> bytes:
        step: asyncio.Future[bytes] = asyncio.Future()
        self._steps.put_nowait(step)
        ends: list[asyncio.Future[Any]] = [step, self._reader, self._closing]
        try:
            await asyncio.wait(ends, return_when=asyncio.FIRST_COMPLETED)
        finally:
            step.cancel()
        if step.cancelled() and self._closed.is_set():
            raise ClosedError("the client is closed")
        return step.result()

    async def _serve_steps(self) -> None:
        with contextlib.suppress(asyncio.CancelledError):
            while (step := await self._steps.get()) and not self._is_stopped:
                with contextlib.suppress(asyncio.InvalidStateError):
                    try:
                        block = await self._read_block()
                    except Exception as error:
                        step.set_exception(error)
                    else:
                        step.set_result(block)
        # A generator that is left suspended would keep what it holds, such as a lock.
        if inspect.isasyncgen(self._iterator):
            with contextlib.suppress(Exception):
                await self._iterator.aclose()

    async def _read_block(self) -> bytes:
        """Collects small parts, because each step between two tasks is slow."""
        if not self._is_claimed:
            claim(self._content)
            self._is_claimed = True
            self._start = await self._position()
            self._is_touched = True
            self._iterator = None if self._is_file else self._content.__aiter__()
        block = bytearray()
        for _ in range(_PARTS_PER_STEP):
            try:
                part = await (
                    self._content.read(BLOCK_BYTES) if self._is_file else self._iterator.__anext__()
                )
            except StopAsyncIteration:
                self._has_ended = True
                break
            block += encode(part)
            self._has_ended = self._is_file and not part
            if self._has_ended or self._is_stopped or len(block) >= BLOCK_BYTES:
                break
        self._length += len(block)
        if self._is_file and self._has_ended and self._length == 0:
            # aiohttp has one object for all empty bodies.
            release(self._content)
        return bytes(block)

    def _size_on_disk(self) -> int:
        """0 if it is unknown. A spooled file in memory has no name, and ``fileno`` would move it."""
        with contextlib.suppress(Exception):
            if self._is_file and self._content.name is not None:
                return os.fstat(self._content.fileno()).st_size
        return 0

    async def _position(self) -> int | None:
        """None unless the content can seek. Starlette's UploadFile has ``tell`` only in its ``file``."""
        if self._is_file and hasattr(type(self._content), "seek"):
            with contextlib.suppress(Exception):
                owner = self._content if hasattr(self._content, "tell") else self._content.file
                return int(await _result_of(owner.tell()))
        return None


async def _result_of(result: Any) -> Any:
    return await result if inspect.isawaitable(result) else result
