"""Reads the content that a program gives to ``files.write``: all of its bytes, or an error.

A failed write rewinds a seekable source. Any other source that it has touched is refused from then on.
"""

from __future__ import annotations

import inspect
import io
import sys
import weakref
from collections.abc import Generator, Iterable, Iterator, Mapping, Sequence, Set
from typing import Any, NoReturn, Protocol

from . import _streams
from ._blocks import BLOCK_BYTES
from ._driver import Event
from ._errors import ClosedError, RefusedError
from ._runtime import ignoring

TRUNCATED = "the file was truncated during the write, so nothing was stored; write it again"
_ALREADY_READ = "another write has read from this source, so nothing was stored; give each write a new source"
#: One read collects parts up to this size, because it may cost a step between two threads.
_READ_BYTES = 16 * BLOCK_BYTES

#: The sources that a write is reading, or that a failed write could not rewind. By id, because a source need
#: not be hashable. The value, a weak reference or else a list with the source, guards the id.
_touched: dict[int, object] = {}


def claim(source: object) -> None:
    """Raises ValueError for the source in all later calls, until ``release``."""
    _forget_dropped()
    key, pop = id(source), _touched.pop
    try:
        guard: object = weakref.ref(source, lambda _: pop(key, None))
    except TypeError:
        guard = [source]
    if _touched.setdefault(key, guard) is not guard:
        raise ValueError(_ALREADY_READ)


def release(source: object) -> None:
    _touched.pop(id(source), None)


def _forget_dropped() -> None:
    """Frees the sources that allow no weak reference, and that the program has dropped."""
    dropped = [object()]
    for key, guard in _touched.copy().items():
        if isinstance(guard, list) and sys.getrefcount(guard[0]) <= sys.getrefcount(dropped[0]):
            _touched.pop(key, None)


def refuse_empty(position: int | None) -> NoReturn:
    """An exhausted iterator, and the pipe of a process that has failed, look like an empty source."""
    state, advice = (
        ("is at its end", "call seek(0)")
        if position
        else ("is empty or has been read", "give each write a new source")
    )
    raise ValueError(
        f"the source {state}, so nothing was stored; {advice}, or for an empty file pass b'' or size=0"
    )


def refuse_short(length: int, size: int | None) -> None:
    if length < (size or 0):
        raise ValueError(
            f"the source has ended after {length} bytes, although size is {size}, "
            "so nothing was stored; give the exact size, or a lower one"
        )


class Readable(Protocol):
    """If its ``async with`` block fails, the content is rewound, or else remembered as incomplete."""

    async def __aenter__(self) -> int:
        """Returns the expected number of bytes, or 0 if that is unknown."""

    async def read(self) -> bytes:
        """The result is empty only at the end."""

    async def __aexit__(self, kind: type[BaseException] | None, /, *_: object) -> None: ...


class Source:
    """Reads content that is not asynchronous, in the calling thread."""

    def __init__(self, content: Any, size: int | None, canceled: Event | None = None) -> None:
        if isinstance(content, (str, bytes, bytearray, memoryview)):
            content = io.BytesIO(content.encode() if isinstance(content, str) else content)
        self._is_file = hasattr(content, "read")
        if isinstance(content, (Mapping, Set)) or not (self._is_file or isinstance(content, Iterable)):
            raise TypeError(f"the content must be str, bytes or an open file, not {type(content).__name__}")
        self._content, self._hint, self._canceled = content, size, canceled
        self._is_touched = False
        self._head, self._length = b"", 0

    async def __aenter__(self) -> int:
        if id(self._content) in _touched:
            raise ValueError(_ALREADY_READ)
        stream = self._stream = self._content if self._is_file else iter(self._content)
        claim(stream)
        try:
            self._start, self._end = _streams.position_of(stream), _streams.end_of(stream)
        except BaseException:
            release(stream)
            raise
        self._left = max(0, (self._end or 0) - (self._start or 0))
        self._chunks = self._read_chunks()
        return self._left if self._hint is None else self._hint

    async def __aexit__(self, kind: type[BaseException] | None, *_: object) -> None:
        self._chunks.close()
        is_list = isinstance(self._content, Sequence) and not self._is_file
        if kind is None or not self._is_touched or is_list or self._rewind():
            release(self._stream)
        else:
            # The next iterator of an iterable may continue where this one has stopped.
            with ignoring(ValueError):
                claim(self._content)
        # A generator that is left suspended would keep what it holds, such as a lock.
        if self._is_touched and inspect.isgenerator(self._stream):
            with ignoring(Exception):
                self._stream.close()

    async def read(self) -> bytes:
        collected = bytearray()
        while len(collected) < _READ_BYTES and (chunk := next(self._chunks, b"")):
            if self._canceled and self._canceled.is_set():
                raise ClosedError("the call is canceled")
            collected += chunk
        return bytes(collected)

    def _read_chunks(self) -> Generator[bytes, None, None]:
        is_whole = isinstance(self._content, Sequence) or _streams.is_at_start(self._stream)
        self._is_touched = True
        for chunk in filter(None, map(encode, self._read() if self._is_file else self._stream)):
            self._head = self._head or chunk
            self._length += len(chunk)
            yield chunk
        if _streams.is_cut_off(self._stream):
            raise RefusedError(
                "the HTTP response is incomplete or closed, so nothing was stored; request it again"
            )
        if self._length < self._left and (_streams.end_of(self._stream) or 0) < (self._end or 0):
            raise RefusedError(TRUNCATED)
        self._is_touched = self._length > 0
        refuse_short(self._length, self._hint)
        if self._length == 0 and self._hint is None and not is_whole:
            refuse_empty(self._start)

    def _read(self) -> Iterator[Any]:
        with _streams.reader_of(self._stream, self._canceled) as read:
            while (chunk := read(BLOCK_BYTES)) not in (b"", "", None):
                yield chunk
        if chunk is None or _streams.would_block(self._stream):
            raise TypeError("the source is non-blocking and has no data yet; give write a blocking source")

    def _rewind(self) -> bool:
        """True only if the source yields its first block again, because ``seekable()`` proves nothing.

        A gzip file, for example, restarts at byte 0 of the underlying file, wherever it began.
        """
        stream, start = self._stream, self._start
        if start is None or _streams.position_of(stream) == start:
            return False
        # A wrapper that passes on only some of these methods has a state of its own, which seek would miss.
        if len({hasattr(type(stream), name) for name in ("read", "seek", "tell")}) > 1:
            return False
        with ignoring(Exception):
            stream.seek(start)
            if encode(stream.read(BLOCK_BYTES)) == self._head:
                stream.seek(start)
                return _streams.position_of(stream) == start
        return False


def encode(chunk: object) -> bytes:
    if not isinstance(chunk, (str, bytes, bytearray, memoryview)):
        raise TypeError(f"each part of the content must be str or bytes, not {type(chunk).__name__}")
    return chunk.encode() if isinstance(chunk, str) else bytes(chunk)
