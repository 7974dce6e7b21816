"""Sends one HTTP request to one server, over connections that are kept open."""

from __future__ import annotations

import contextlib
import http.client
import os
import re
import socket
import ssl
import threading
import time
from collections.abc import Callable, Mapping
from typing import NamedTuple, Union

from ._addresses import Address, read_text
from ._errors import ClosedError, ConfigError

Token = Union[str, Callable[[], str]]

#: An older connection may have been closed by the server, which would leave the outcome of a write in doubt.
_IDLE_SECONDS = 4


class Answer(NamedTuple):
    status: int
    headers: http.client.HTTPMessage
    body: bytes


class NotSentError(OSError):
    """No part of the request can have reached the server."""


class Transport:
    def __init__(self, token: Token | None, ca: str | os.PathLike[str] | None, is_tls: bool) -> None:
        self.closed = threading.Event()
        self._token = os.environ.get("SURFSTORE_TOKEN", "") if token is None else token
        self._ca = os.environ.get("SURFSTORE_CA", "") if ca is None else os.fspath(ca)
        self._is_tls = is_tls or self._ca != ""
        self._context: tuple[str, ssl.SSLContext] | None = None
        self.forget_connections()
        # Reports unusable credentials at once.
        self._tls_context()
        if isinstance(self._token, str):
            self._authorization()

    def forget_connections(self) -> None:
        """A forked process must not share the connections of its parent."""
        self._guard = threading.RLock()
        self._idle: list[tuple[Address, float, http.client.HTTPConnection]] = []
        self._busy: set[http.client.HTTPConnection] = set()

    def send(
        self, server: Address, request: str, body: bytes | None, headers: Mapping[str, str], timeout: float
    ) -> Answer:
        """Sends a request such as ``GET /path``. Raises OSError or HTTPException if no answer arrives."""
        headers = {**headers, **self._authorization()}
        connection = self._take(server, timeout)
        try:
            if connection.sock is None:
                try:
                    connection.connect()
                except OSError as error:
                    raise NotSentError(str(error) or "no connection") from error
            if self.closed.is_set():
                raise ClosedError("the client is closed")
            connection.sock.settimeout(timeout)
            method, path = request.split(" ")
            # A server that refuses a large body answers before it has read the body.
            with contextlib.suppress(ConnectionError):
                connection.request(method, path, body, headers)
            response = connection.getresponse()
            answer = Answer(response.status, response.headers, response.read())
        except BaseException:
            connection.close()
            raise
        finally:
            with self._guard:
                self._busy.discard(connection)
        with self._guard:
            if answer.status < 400 and not self.closed.is_set():
                self._idle.append((server, time.monotonic(), connection))
            else:
                connection.close()
        return answer

    def close(self) -> None:
        """Also ends the requests of other threads."""
        self.closed.set()
        with self._guard:
            while self._idle:
                self._idle.pop()[2].close()
            for connection in self._busy:
                with contextlib.suppress(OSError, TypeError):
                    # The method of an SSLSocket would discard state that the other thread is using.
                    socket.socket.shutdown(connection.sock, socket.SHUT_RDWR)

    def _take(self, server: Address, timeout: float) -> http.client.HTTPConnection:
        with self._guard:
            while self._idle and time.monotonic() - self._idle[0][1] > _IDLE_SECONDS:
                self._idle.pop(0)[2].close()
            places = [place for place, (each, _, _) in enumerate(self._idle) if each == server]
            if places:
                connection = self._idle.pop(places[-1])[2]
            elif self._is_tls:
                connection = http.client.HTTPSConnection(*server, context=self._tls_context())
            else:
                connection = http.client.HTTPConnection(*server)
            connection.timeout = timeout
            self._busy.add(connection)
            return connection

    def _authorization(self) -> dict[str, str]:
        try:
            token = (self._token if isinstance(self._token, str) else self._token()).strip()
        except OSError as error:
            raise ConfigError(f"the function of the token has failed: {error}") from error
        if not re.fullmatch(r"[!-~]*", token):
            raise ConfigError("the token has a space or is not ASCII: give it without its level and name")
        return {"Authorization": f"Bearer {token}"} if token else {}

    def _tls_context(self) -> ssl.SSLContext | None:
        """Reads the file again for each new connection, so that the CA can be rotated."""
        if not self._is_tls:
            return None
        try:
            text = self._ca if self._ca == "" or "-----BEGIN" in self._ca else read_text(self._ca)
            if self._context is None or self._context[0] != text:
                # An empty file must not select the CAs of the system.
                data = (text.encode("ascii", "ignore").decode() or "\n") if self._ca else None
                self._context = (text, ssl.create_default_context(cadata=data))
        except (ConfigError, ssl.SSLError) as error:
            # The file may be in the middle of being replaced.
            if self._context is None:
                advice = "set ca= or SURFSTORE_CA to the file ca.crt of the cluster"
                raise ConfigError(f"the CA certificate is unusable ({error}); {advice}") from None
        return self._context[1]
