"""What the file objects and iterators of the standard library reveal about their state."""

from __future__ import annotations

import contextlib
import http.client
import io
import os
import select
import socket
import sys
from collections.abc import Callable, Iterator
from typing import Any

from ._driver import Event
from ._errors import ClosedError
from ._runtime import ignoring

#: For the wrappers of each module, the attributes that can hold the wrapped object.
_WRAPPED = {
    "_io": ("buffer", "raw"),
    "bz2": ("_fp",),
    "codecs": ("stream",),
    "encodings": ("stream",),
    "gzip": ("fileobj",),
    "lzma": ("_fp",),
    "tempfile": ("file", "_file"),
    "urllib": ("fp",),
    "urllib3": ("_fp",),
}


def _module_of(stream: object) -> str:
    return type(stream).__module__.partition(".")[0]


def _layers_of(stream: Any) -> list[Any]:
    """The stream and all that it wraps. The program's own wrapper may end early on purpose, and is opaque."""
    for name in _WRAPPED.get(_module_of(stream), ()):
        if (inner := getattr(stream, name, None)) is not None:
            return [stream, *_layers_of(inner)]
    return [stream]


def position_of(stream: Any) -> int | None:
    if hasattr(stream, "tell"):
        with ignoring(Exception):
            return int(stream.tell())
    return None


def end_of(stream: Any) -> int | None:
    """The length of a plain binary file. Seeking would decompress a gzip file."""
    file = next((each for each in _layers_of(stream) if _module_of(each) != "tempfile"), None)
    if isinstance(file, (io.BytesIO, io.BufferedReader, io.BufferedRandom, io.FileIO)):
        with ignoring(OSError, AttributeError):
            position = file.tell()
            if not any(_module_of(each) in ("bz2", "gzip", "lzma") for each in _layers_of(file)):
                end = file.seek(0, os.SEEK_END)
                file.seek(position)
                return end
    return None


def is_at_start(stream: Any) -> bool:
    """True only for a file at position 0, and for an HTTP response that has announced no content."""
    inner = _layers_of(stream)[-1]
    if isinstance(inner, http.client.HTTPResponse):
        return inner.getheader("Content-Length") == "0"
    return position_of(inner) == 0


def is_cut_off(stream: Any) -> bool:
    """After an empty read. ``read(n)`` of an HTTP response raises nothing if the connection has ended."""
    *wrappers, response = _layers_of(stream)
    if not isinstance(response, http.client.HTTPResponse) or not response.isclosed():
        return False
    # Only the program, or urllib3 at the end of the body, sets ``closed``.
    return bool(response.length) or (response.length is None and response.closed and not wrappers)


def would_block(stream: Any) -> bool:
    """After an empty read. A non-blocking text file returns the same for a pause as for its end."""
    if isinstance(stream, io.TextIOWrapper):
        with ignoring(OSError, AttributeError, ValueError):
            is_blocking = stream.seekable() or os.get_blocking(stream.fileno())
            return not is_blocking and stream.buffer.read(1) != b""
    return False


@contextlib.contextmanager
def reader_of(stream: Any, canceled: Event | None) -> Iterator[Callable[[int], Any]]:
    """Gives the ``read`` of a stream. For a pipe or a terminal, canceling the call ends its wait.

    A thread that stayed in ``read`` would block ``close``, and abort the interpreter at its exit.
    """
    if canceled is None or not _is_blocking_pipe(stream):
        yield stream.read
        return
    alarm, trigger = socket.socketpair()
    poll = select.poll()
    for each in (stream, alarm):
        poll.register(each, select.POLLIN)

    def read(size: int) -> Any:
        poll.poll()
        if canceled.is_set():
            raise ClosedError("the call is canceled")
        if not isinstance(stream, io.TextIOWrapper):
            return getattr(stream, "read1", stream.read)(size)
        # A text file waits for all characters, of which each takes up to four bytes.
        waiting = _waiting_bytes(stream)
        return stream.read(min(size, (waiting + 3) // 4) or size)

    with alarm, trigger, canceled.calling(trigger.close):
        yield read


def _waiting_bytes(stream: Any) -> int:
    # Windows has neither these modules nor ``poll``.
    import fcntl
    import termios

    with ignoring(OSError):
        return int.from_bytes(fcntl.ioctl(stream, termios.FIONREAD, bytes(4)), sys.byteorder)
    return 0


def _is_blocking_pipe(stream: Any) -> bool:
    layers = _layers_of(stream)
    is_plain = all(type(each) in (io.TextIOWrapper, io.BufferedReader, io.FileIO) for each in layers)
    if not is_plain or "read" in vars(stream) or not hasattr(select, "poll"):
        return False
    return isinstance(layers[-1], io.FileIO) and not stream.seekable() and os.get_blocking(stream.fileno())
