"""Reads the asynchronous content of ``files.write`` on its event loop, for the thread of the call."""

from __future__ import annotations

import asyncio
import contextlib
import inspect
from collections.abc import AsyncIterable, Iterator
from concurrent.futures import CancelledError
from typing import Any, Protocol

from ._blocks import BLOCK_BYTES
from ._bridge import CLEAN_UP_SECONDS
from ._cancel import Event, on_cancel
from ._errors import ClosedError
from ._runtime import warn
from ._source import Use, claim, encode, forget

#: A source that never waits returns control to the loop after this many parts.
_PARTS_PER_STEP = 1_000


class AsyncFile(Protocol):
    """A file object whose ``read`` is a coroutine function."""

    async def read(self, size: int, /) -> bytes | str: ...


def is_asynchronous(content: object) -> bool:
    return isinstance(content, AsyncIterable) or _is_file(content)


def _is_file(content: object) -> bool:
    """Iterating over a file yields lines. A subclass that has redefined only the iteration is no file."""
    read = getattr(content, "read", None)
    names = next((vars(each) for each in type(content).__mro__ if _defines_content(each)), {"read": None})
    if read is None or "read" not in names or not inspect.iscoroutinefunction(read):
        return False
    try:
        inspect.signature(read).bind(BLOCK_BYTES)
    except (TypeError, ValueError):
        return False
    return True


def _defines_content(kind: type) -> bool:
    return any(name in vars(kind) for name in ("read", "__aiter__", "__anext__"))


class AsyncSource:
    """If its ``async with`` block fails, the content is rewound, or else remembered as incomplete."""

    def __init__(self, content: Any, closed: Event) -> None:
        self._content, self._closed, self._loop = content, closed, asyncio.get_running_loop()
        self._is_file = _is_file(content)
        self._use: Use | None = None
        self._start: int | None = None
        self._reading: asyncio.Future[bytes] | None = None
        self._has_ended = self._is_stopped = False
        self._length = 0

    async def __aenter__(self) -> Iterator[bytes]:
        return self._parts()

    async def __aexit__(self, kind: type[BaseException] | None, *_: object) -> None:
        self._is_stopped = True
        if self._use is None or self._reading is None or kind is GeneratorExit:
            return
        if self._is_file and self._has_ended and self._length == 0:
            # aiohttp has one object for all empty bodies.
            forget(self._content)
        elif self._start is not None:
            if not self._reading.done():
                await asyncio.wait([self._reading], timeout=CLEAN_UP_SECONDS)
            if self._reading.cancel():
                return
            if kind is not None:
                with contextlib.suppress(Exception):
                    await _result_of(self._content.seek(self._start))
            self._use.position = await self._position()
            if kind is not None and self._use.position == self._start:
                forget(self._content)

    def _parts(self) -> Iterator[bytes]:
        if getattr(self._content, "ag_frame", True) is None:
            claim(self._content, None)
            warn("the iterator is at its end, so an empty file is stored; give each write a new source")
            return
        while not self._has_ended:
            step = asyncio.run_coroutine_threadsafe(self._step(), self._loop)
            try:
                with on_cancel(step.cancel), self._closed.calling(step.cancel):
                    part = step.result()
            except CancelledError:
                is_closed = self._closed.is_set()
                raise (
                    ClosedError("the client is closed") if is_closed else asyncio.CancelledError()
                ) from None
            yield part
        if self._start and self._length == 0:
            warn("the file object is at its end, so an empty file is stored; call seek(0)")

    async def _step(self) -> bytes:
        if self._use is None:
            self._start = await self._position()
        if self._is_stopped:
            raise asyncio.CancelledError
        if self._use is None:
            self._use = claim(self._content, self._start)
            self._iterator: Any = None if self._is_file else self._content.__aiter__()
        self._reading = asyncio.ensure_future(self._read_block())
        # A canceled read of a file continues in its thread, and would move the position after the rewinding.
        return await (self._reading if self._start is None else asyncio.shield(self._reading))

    async def _read_block(self) -> bytes:
        """Collects small parts, because each step between the thread and the loop is slow."""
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
        return bytes(block)

    async def _position(self) -> int | None:
        """None unless the content can seek. Starlette's UploadFile has ``tell`` only in its ``file``."""
        if self._is_file and hasattr(type(self._content), "seek"):
            with contextlib.suppress(Exception):
                owner = self._content if hasattr(self._content, "tell") else self._content.file
                return int(await _result_of(owner.tell()))
        return None


async def _result_of(result: Any) -> Any:
    return await result if inspect.isawaitable(result) else result
