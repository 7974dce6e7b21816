"""One HTTP/1.1 request and its response on a non-blocking socket, within limits of time."""

from __future__ import annotations

import functools
import math
import os
import re
import socket
import ssl
import time
from collections.abc import Callable
from typing import Any, NamedTuple, TypeVar

from ._addresses import Address
from ._driver import driver
from ._progress import Transfer
from ._runtime import ignoring, raise_if_from_signal

T = TypeVar("T")

_POLL_SECONDS = 0.05
#: TLS reports progress only when all bytes of a call are sent.
_PART_BYTES = 64 * 1024
_HEAD_BYTES_MAX = 256 * 1024
_NUMERIC_HOST = re.compile(r"[0-9]{1,3}(\.[0-9]{1,3}){3}|.*:.*")
_STATUS = re.compile(rb"HTTP/1\.([0-9]) +([1-9][0-9][0-9])\s")
_HEADER = re.compile(rb"\n(content-length|transfer-encoding|connection|surfstore-members):[ \t]*([^\r\n]*)")
_END_OF_HEAD = re.compile(rb"\n\r?\n")
_END_OF_LINE = re.compile(rb"\n")
_CHUNK_SIZE = re.compile(rb"([0-9a-fA-F]{1,15})\s*(;.*\n)?")


class Answer(NamedTuple):
    status: int
    #: Names the server's configuration of members, or is empty.
    configuration: bytes
    body: bytes


class Limits(NamedTuple):
    #: The seconds for which the transfer may make no progress.
    silence: float
    #: The time at which even a transfer that makes progress ends.
    end: float = math.inf
    #: Extends the other limits while bytes move.
    transfer: Transfer | None = None
    #: Says whether to give up early.
    is_frozen: Callable[[], bool] | None = None
    #: The seconds of silence after which ``is_frozen`` is asked.
    probe_after: float = math.inf


class Exchange:
    """Raises OSError for every failure. The caller closes ``sock``, or keeps it for the next exchange."""

    def __init__(self, server: Address, sock: socket.socket | None, limits: Limits) -> None:
        self._server, self._limits, self._driver = server, limits, driver.get()
        self.sock: Any = sock
        self.is_reusable = False
        self._received = bytearray()

    async def connect(self, context: ssl.SSLContext | None) -> None:
        host = self._server.host
        look_up = functools.partial(socket.getaddrinfo, *self._server, type=socket.SOCK_STREAM)
        targets = look_up() if _NUMERIC_HOST.fullmatch(host) else await self._driver.call(look_up)
        for number, (family, kind, protocol, _, target) in enumerate(targets, 1):
            left = self._limits.end - time.monotonic()
            # Half of the time remains for another server or address.
            share = 1 / 2 if self._limits.is_frozen or number < len(targets) else 1
            try:
                self.sock = socket.socket(family, kind, protocol)
                await self._connect_to(target, max(0.001, share * min(self._limits.silence, left)))
                break
            except OSError as error:
                raise_if_from_signal(error)
                if number == len(targets):
                    raise
                if self.sock is not None:
                    self.sock.close()
        with ignoring(OSError):
            self.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if context is not None:
            self.sock = context.wrap_socket(self.sock, server_hostname=host, do_handshake_on_connect=False)
            await self._complete(False, self.sock.do_handshake)

    async def _connect_to(self, target: object, seconds: float) -> None:
        self.sock.setblocking(False)
        try:
            self.sock.connect(target)
            return
        except (BlockingIOError, InterruptedError):
            pass
        if not await self._driver.wait_for_socket(self.sock, True, seconds):
            raise socket.timeout("timed out")
        if code := self.sock.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR):
            raise OSError(code, os.strerror(code))

    async def run(self, request: str, body: bytes, headers: str) -> Answer:
        """Each of the headers ends with CRLF."""
        host = _host_of(self._server, isinstance(self.sock, ssl.SSLSocket))
        length = "" if request.startswith("GET ") else f"Content-Length: {len(body)}\r\n"
        head = f"{request} HTTP/1.1\r\nHost: {host}\r\nAccept-Encoding: identity\r\n{length}{headers}\r\n"
        rest = memoryview(head.encode() + body)
        try:
            while rest := rest[await self._complete(True, self.sock.send, rest[:_PART_BYTES]) :]:
                self._raise_if_late()
        except (ConnectionError, ssl.SSLEOFError) as error:
            # A server that refuses a large body answers before it has read the body.
            raise_if_from_signal(error)
        await self._wait(False, time.monotonic())
        return await self._read_answer()

    async def _read_answer(self) -> Answer:
        if not await self._receive():
            raise ConnectionResetError("the connection was closed without an answer")
        status, version = 100, b""
        while status < 200:
            # Another protocol may never send an empty line.
            is_http = b"HTTP/".startswith(self._received[:5])
            head = await self._read_through(_END_OF_HEAD) if is_http else b""
            if (found := _STATUS.match(head)) is None:
                raise OSError("the answer is not HTTP")
            version, status = found[1], int(found[2])
        headers = dict(_HEADER.findall(head.lower()))
        stays_open = version != b"0" and b"close" not in headers.get(b"connection", b"")
        length = headers.get(b"content-length", b"").rstrip()
        if status in (204, 304):
            body = b""
        elif b"chunked" in headers.get(b"transfer-encoding", b""):
            body = await self._read_chunks()
        elif length.isdigit() and len(length) < 20:
            body = await self._read(int(length))
        else:
            while await self._receive():
                self._raise_if_late()
            body, stays_open = bytes(self._received), False
        self.is_reusable = status < 400 and stays_open and not self._received
        return Answer(status, headers.get(b"surfstore-members", b""), body)

    async def _read_chunks(self) -> bytes:
        chunks: list[bytes] = []
        while found := _CHUNK_SIZE.fullmatch(await self._read_through(_END_OF_LINE)):
            if (size := int(found[1], 16)) == 0:
                while (await self._read_through(_END_OF_LINE)).strip():
                    pass
                return b"".join(chunks)
            chunks.append(await self._read(size))
            if (await self._read_through(_END_OF_LINE)).strip():
                break
        raise OSError("the answer has an invalid chunk")

    async def _read_through(self, end: re.Pattern[bytes]) -> bytes:
        while (found := end.search(self._received)) is None:
            if len(self._received) > _HEAD_BYTES_MAX:
                raise OSError("the headers of the answer are too long")
            await self._receive_more()
        return await self._read(found.end())

    async def _read(self, count: int) -> bytes:
        while len(self._received) < count:
            await self._receive_more()
        data = bytes(self._received[:count])
        del self._received[:count]
        return data

    async def _receive_more(self) -> None:
        self._raise_if_late()
        if not await self._receive():
            raise ConnectionResetError("the answer is incomplete")

    async def _receive(self) -> bool:
        """Returns False at the end of the connection."""
        data = await self._complete(False, self.sock.recv, _PART_BYTES)
        self._received += data
        if self._limits.transfer:
            self._limits.transfer.received(len(data))
        return bool(data)

    async def _complete(self, is_write: bool, operation: Callable[..., T], *args: object) -> T:
        began = time.monotonic()
        while True:
            try:
                return operation(*args)
            except BlockingIOError:
                needs_write = is_write
            except (ssl.SSLWantReadError, ssl.SSLWantWriteError) as error:
                needs_write = isinstance(error, ssl.SSLWantWriteError)
            await self._wait(needs_write, began)

    async def _wait(self, is_write: bool, began: float) -> None:
        _, _, transfer, is_frozen, probe_after = self._limits
        while (left := self._end_of_wait(began) - time.monotonic()) > 0:
            quiet = began + probe_after - time.monotonic()
            if transfer and transfer.is_uploading:
                transfer.ask_if_due(left)
                quiet = 0
            if await self._driver.wait_for_socket(self.sock, is_write, min(left, max(quiet, _POLL_SECONDS))):
                return
            if is_frozen and time.monotonic() - began >= probe_after and is_frozen():
                break
        raise socket.timeout("timed out")

    def _raise_if_late(self) -> None:
        """The limits also apply to a transfer that never has to wait."""
        now = time.monotonic()
        if self._end_of_wait(now) <= now:
            raise socket.timeout("timed out")

    def _end_of_wait(self, began: float) -> float:
        silence, end, transfer, _, _ = self._limits
        if transfer is None:
            return min(began + silence, end)
        return min(max(began, transfer.moved_at) + silence, max(end, transfer.deadline.end))


@functools.lru_cache(maxsize=64)
def _host_of(server: Address, is_tls: bool) -> str:
    """The header names neither the zone of an IPv6 address nor a default port."""
    host = server.host.partition("%")[0]
    address = Address(host if host.isascii() else host.encode("idna").decode(), server.port)
    return str(address).removesuffix(":443" if is_tls else ":80")
