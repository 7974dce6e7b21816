"""One request and its response on a socket, within limits of time."""

from __future__ import annotations

import http.client
import io
import math
import socket
import ssl
import time
from collections.abc import Callable, Mapping
from typing import Any, NamedTuple, TypeVar

from ._addresses import Address
from ._progress import Transfer
from ._runtime import ignoring, raise_if_from_signal

T = TypeVar("T")

_POLL_SECONDS = 0.05
#: TLS reports progress only when all bytes of a call are sent.
_SEND_BYTES = 64 * 1024


class Answer(NamedTuple):
    status: int
    headers: http.client.HTTPMessage
    body: bytes


class Limits(NamedTuple):
    #: The seconds for which the transfer may make no progress.
    silence: float
    #: The time at which even a transfer that makes progress ends.
    end: float = math.inf
    #: Says whether to give up early.
    is_frozen: Callable[[], bool] | None = None
    #: The seconds of silence after which ``is_frozen`` is asked.
    probe_after: float = math.inf
    #: Extends the other limits while bytes move.
    transfer: Transfer | None = None


class Exchange(io.RawIOBase):
    """Acts as the socket of http.client, whose own timeout begins again with each byte.

    The caller closes ``sock``, or keeps it for the next exchange.
    """

    def __init__(self, server: Address, sock: socket.socket | None, limits: Limits) -> None:
        self._server, self._limits = server, limits
        self.sock: Any = sock
        self.is_reusable = self._has_ended = False

    def connect(self, context: ssl.SSLContext | None) -> None:
        """``socket.create_connection`` would swallow the exception of a signal handler."""
        targets = socket.getaddrinfo(*self._server, type=socket.SOCK_STREAM)
        for number, (family, kind, protocol, _, target) in enumerate(targets, 1):
            left = self._limits.end - time.monotonic()
            # Half of the time remains for another server or address.
            share = 1 / 2 if self._limits.is_frozen or number < len(targets) else 1
            try:
                self.sock = socket.socket(family, kind, protocol)
                self.sock.settimeout(max(0.001, share * min(self._limits.silence, left)))
                self.sock.connect(target)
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
            host = self._server.host
            self.sock = context.wrap_socket(self.sock, server_hostname=host, do_handshake_on_connect=False)
            self._wait_for(self.sock.do_handshake)

    def run(self, request: str, body: bytes | None, headers: Mapping[str, str]) -> Answer:
        connection = http.client.HTTPConnection(*self._server)
        connection.sock = self
        connection.default_port = 443 if isinstance(self.sock, ssl.SSLSocket) else 80
        method, path = request.split(" ")
        # A server that refuses a large body answers before it has read the body.
        with ignoring(ConnectionError, ssl.SSLEOFError):
            connection.request(method, path, body, headers)
        response = connection.getresponse()
        # http.client takes the end of the connection for the end of the headers.
        if self._has_ended:
            raise http.client.RemoteDisconnected("the answer has ended within its headers")
        answer = Answer(response.status, response.headers, response.read())
        self.is_reusable = answer.status < 400 and not response.will_close
        return answer

    def sendall(self, data: bytes) -> None:
        rest = memoryview(data)
        while rest:
            rest = rest[self._wait_for(self.sock.send, rest[:_SEND_BYTES]) :]

    def makefile(self, _mode: str) -> io.BufferedReader:
        return io.BufferedReader(self)

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        count = int(self._wait_for(self.sock.recv_into, buffer))
        self._has_ended = count == 0
        if self._limits.transfer:
            self._limits.transfer.received(count)
        return count

    def close(self) -> None:
        """After ``Connection: close``, http.client calls this before it reads the body."""

    def _wait_for(self, operation: Callable[..., T], *args: object) -> T:
        _, _, is_frozen, probe_after, transfer = self._limits
        began = time.monotonic()
        while (left := self._end_of_wait(began) - time.monotonic()) > 0:
            if transfer:
                transfer.ask_if_due(left)
            quiet = 0 if transfer and transfer.is_uploading else began + probe_after - time.monotonic()
            self.sock.settimeout(min(left, max(quiet, _POLL_SECONDS)))
            with ignoring(socket.timeout):
                return operation(*args)
            if is_frozen and time.monotonic() - began >= probe_after and is_frozen():
                break
        raise socket.timeout("timed out")

    def _end_of_wait(self, began: float) -> float:
        silence, end, _, _, transfer = self._limits
        if transfer is None:
            return min(began + silence, end)
        return min(max(began, transfer.moved_at) + silence, max(end, transfer.deadline.end))
