"""Reads the content that a program gives to ``files.write``: all of its bytes, or an error."""

from __future__ import annotations

import inspect
import io
import os
import sys
import weakref
from binascii import crc32
from collections.abc import Iterable, Iterator, Mapping, Sequence, Set
from dataclasses import dataclass
from typing import Any, NoReturn

from . import _streams
from ._blocks import BLOCK_BYTES
from ._errors import RefusedError
from ._runtime import ignoring

TRUNCATED = "the file was truncated during the write, so nothing was stored; write it again"
_ALREADY_READ = "another write has read from this source, so nothing was stored; give each write a new source"


@dataclass
class Use:
    """What one write has taken from a source."""

    length: int = 0
    checksum: int = 0
    has_ended: bool = False
    has_failed: bool = False
    #: If the bytes repeat themselves, the rest of the source may look like its beginning.
    is_periodic: bool = False
    #: Where the write has left the source.
    position: int | None = None


#: By id, because a source need not be hashable. The first item, a weak reference or a list, guards the id.
_uses: dict[int, tuple[object, Use]] = {}
#: The writes in progress, by process and id of the source.
_readers: dict[tuple[int, int], Source] = {}


def _remember(source: object, use: Use) -> None:
    key, forget = id(source), _uses.pop
    try:
        _uses[key] = weakref.ref(source, lambda _: forget(key, None)), use
    except TypeError:
        if use.has_failed:
            _uses[key] = [source], use


def _forget_unused() -> None:
    """Frees the sources that allow no weak reference, and that the program has dropped."""
    unused = [object()]
    for key, (holder, _) in _uses.copy().items():
        if isinstance(holder, list) and sys.getrefcount(holder[0]) <= sys.getrefcount(unused[0]):
            _uses.pop(key, None)


def claim(source: object, position: int | None) -> Use:
    """Raises ValueError if an earlier write has read from the source, unless it has been rewound since."""
    _, earlier = _uses.get(id(source), (None, None))
    if earlier and (position is None or earlier.position is None or position >= earlier.position):
        raise ValueError(_ALREADY_READ)
    use = Use(has_failed=True)
    _remember(source, use)
    return use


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


def forget(source: object) -> None:
    _uses.pop(id(source), None)


class Source:
    """If its ``with`` block fails, the content is rewound, or else remembered as incomplete."""

    def __init__(self, content: Any, size: int | None) -> None:
        if isinstance(content, (str, bytes, bytearray, memoryview)):
            content = io.BytesIO(content.encode() if isinstance(content, str) else content)
        self._is_file = hasattr(content, "read")
        if isinstance(content, (Mapping, Set)) or not (self._is_file or isinstance(content, Iterable)):
            raise TypeError(f"the content must be str, bytes or an open file, not {type(content).__name__}")
        self._content, self._hint = content, size
        self._use = Use()
        self._is_touched = False
        self._head, self._tail = bytearray(), bytearray()

    def __enter__(self) -> Source:
        _forget_unused()
        stream = self._stream = self._content if self._is_file else iter(self._content)
        self._key = os.getpid(), id(stream)
        if _readers.setdefault(self._key, self) is not self:
            raise ValueError(_ALREADY_READ)
        try:
            self._start, self._end = _streams.position_of(stream), _streams.end_of(stream)
            self._left = max(0, (self._end or 0) - (self._start or 0))
            self._earlier = self._find_earlier_use()
        except BaseException:
            del _readers[self._key]
            raise
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        try:
            if self._is_touched and (self._is_file or not isinstance(self._content, Sequence)):
                self._record(has_failed=kind is not None)
        finally:
            del _readers[self._key]
            # A generator that is left suspended would keep what it holds, such as a lock.
            if self._is_touched and inspect.isgenerator(self._stream):
                with ignoring(Exception):
                    self._stream.close()

    @property
    def size(self) -> int:
        """The expected number of bytes, or 0 if that is unknown."""
        return self._left if self._hint is None else self._hint

    def chunks(self) -> Iterator[bytes]:
        use, is_whole = self._use, isinstance(self._content, Sequence) or _streams.is_at_start(self._stream)
        if self._earlier and id(self._stream) in _uses and _streams.is_one_shot(self._stream):
            raise ValueError(_ALREADY_READ)
        self._is_touched = True
        for chunk in filter(None, map(encode, self._read() if self._is_file else self._stream)):
            self._compare_with_earlier_use(chunk)
            use.length += len(chunk)
            use.checksum = crc32(chunk, use.checksum)
            self._head += chunk[: BLOCK_BYTES - len(self._head)]
            self._tail += chunk[-2 * BLOCK_BYTES :]
            del self._tail[: -2 * BLOCK_BYTES]
            yield chunk
        if _streams.is_cut_off(self._stream):
            raise RefusedError(
                "the HTTP response is incomplete or closed, so nothing was stored; request it again"
            )
        if use.length < self._left and (_streams.end_of(self._stream) or 0) < (self._end or 0):
            raise RefusedError(TRUNCATED)
        if self._earlier and self._earlier.has_failed:
            raise ValueError(_ALREADY_READ)
        use.has_ended = True
        if use.length < (self._hint or 0):
            raise ValueError(
                f"the source has ended after {use.length} bytes, although size is {self._hint}, "
                "so nothing was stored; give the exact size, or a lower one"
            )
        if use.length == 0 and self._hint is None and not is_whole:
            refuse_empty(self._start)

    def _read(self) -> Iterator[Any]:
        with _streams.reader_of(self._stream) as read:
            while (chunk := read(BLOCK_BYTES)) not in (b"", "", None):
                yield chunk
        if chunk is None or _streams.would_block(self._stream):
            self._is_touched = chunk is not None or self._use.length > 0
            raise TypeError("the source is non-blocking and has no data yet; give write a blocking source")

    def _find_earlier_use(self) -> Use | None:
        """None also if the position shows that the program has rewound the source since."""
        _, use = _uses.get(id(self._stream)) or _uses.get(id(self._content)) or (None, None)
        if use is None or self._start is None:
            return use
        is_rewound = self._start == 0 if use.position is None else self._start < use.position
        return None if is_rewound else use

    def _compare_with_earlier_use(self, chunk: bytes) -> None:
        """A source has been rewound if it continues after its end, or yields the same bytes again."""
        earlier, use = self._earlier, self._use
        if earlier is None:
            return
        if earlier.length == 0:
            # The source has raised an exception, and may have skipped a part.
            raise ValueError(_ALREADY_READ)
        if not earlier.has_ended:
            missing = earlier.length - use.length
            if len(chunk) < missing:
                return
            if earlier.is_periodic or crc32(chunk[:missing], use.checksum) != earlier.checksum:
                raise ValueError(_ALREADY_READ)
        self._earlier = None

    def _record(self, has_failed: bool) -> None:
        use, sources = self._use, [self._stream, self._content]
        use.has_failed, use.is_periodic = has_failed, self._tail.find(self._head, 1) > 0
        if self._earlier and self._earlier.has_failed:
            self._earlier.position = _streams.position_of(self._stream)
            return
        for source in sources:
            forget(source)
        is_intact = use.has_ended and use.length == 0
        try:
            is_intact = is_intact or (has_failed and self._rewind())
        finally:
            if not is_intact:
                use.position = _streams.position_of(self._stream)
                for source in sources if has_failed else [self._stream]:
                    _remember(source, use)

    def _rewind(self) -> bool:
        """``seekable()`` is missing from some files, and is true for a gzip file on a pipe."""
        stream, start = self._stream, self._start
        if start is None or (self._use.length > 0 and _streams.position_of(stream) == start):
            return False
        # A wrapper that passes on only some of these methods has a state of its own, which seek would miss.
        if len({hasattr(type(stream), name) for name in ("read", "seek", "tell")}) > 1:
            return False
        with ignoring(Exception):
            stream.seek(start)
            if _streams.is_compressed(stream):
                # It restarts at byte 0 of the underlying file, which may not be where it began.
                self._use.has_ended = False
                if not self._head or not encode(stream.read(BLOCK_BYTES)).startswith(self._head):
                    return False
                stream.seek(start)
            return _streams.position_of(stream) == start
        return False


def encode(chunk: object) -> bytes:
    if not isinstance(chunk, (str, bytes, bytearray, memoryview)):
        raise TypeError(f"each part of the content must be str or bytes, not {type(chunk).__name__}")
    return chunk.encode() if isinstance(chunk, str) else bytes(chunk)
