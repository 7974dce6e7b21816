"""Sends one HTTP request to one server, over connections that are kept open."""

from __future__ import annotations

import contextlib
import math
import os
import re
import socket
import ssl
import threading
import time
import weakref
from collections.abc import Callable
from typing import Any, Union

from ._addresses import Address, read_text
from ._driver import Event, Timer, driver
from ._errors import ClosedError, ConfigError, DeniedError
from ._exchange import Answer, Exchange, Limits
from ._runtime import ignoring, raise_if_from_signal

Token = Union[str, Callable[[], str]]

#: An older connection may have been closed by the server, which would leave the outcome of a write in doubt.
_IDLE_SECONDS = 4
_SWEEP_SECONDS = 1
_UNCANCELABLE = contextlib.nullcontext()


class NotSentError(OSError):
    """No part of the request can have reached the server."""


class Transport:
    def __init__(
        self,
        token: Token | None,
        ca: str | os.PathLike[str] | None,
        is_tls: bool,
        schemes: dict[Address, str],
    ) -> None:
        self.closed, self._schemes = Event(), schemes
        self._token = os.environ.get("SURFSTORE_TOKEN", "") if token is None else token
        self._ca = os.environ.get("SURFSTORE_CA", "") if ca is None else os.fspath(ca)
        self._is_tls = is_tls or self._ca != ""
        #: The last usable content of the CA file.
        self._ca_text: str | None = None
        self.reset()
        # Reports unusable credentials at once.
        self._tls_context()
        if isinstance(self._token, str):
            self._token = _check_token(self._token)

    def reset(self) -> None:
        """A forked process must not share the connections, the locks or the SSL context of its parent."""
        if not self.closed.is_set():
            self.closed = Event()
        self._guard = threading.RLock()
        self._context: ssl.SSLContext | None = None
        self._context_class = ssl.SSLContext
        self._idle: list[tuple[Address, float, socket.socket]] = []
        self._busy: set[Exchange] = set()
        #: The timer of the latest awaited call, which also serves the threads that renew and revoke leases.
        #: Without a timer, the next call closes old connections.
        self._call_later: Timer | None = None
        self._scheduled_at = -math.inf

    def __getstate__(self) -> dict[str, Any]:
        """A copy has only the credentials, and is open even if this transport is closed."""
        return {name: getattr(self, name) for name in ("_token", "_ca", "_is_tls", "_schemes", "_ca_text")}

    def __setstate__(self, state: dict[str, Any]) -> None:
        vars(self).update(state, closed=Event())
        self.reset()

    def raise_if_ended(self, canceled: Event | None = None) -> None:
        if self.closed.is_set():
            raise ClosedError("the client is closed")
        if canceled and canceled.is_set():
            raise ClosedError("the call is canceled")

    async def send(
        self,
        server: Address,
        request: str,
        body: bytes,
        headers: str,
        limits: Limits,
        canceled: Event | None = None,
    ) -> Answer:
        """Sends a request such as ``GET /path``. Raises OSError if no answer arrives."""
        token = self._token if isinstance(self._token, str) else await _ask_for_token(self._token)
        if token and not self._may_get_token(server):
            advice = (
                f"set ca= or SURFSTORE_CA, or give the cluster as http://{server} to send it in plain text"
            )
            raise DeniedError(f"{server}: the token is not sent without TLS: {advice}")
        # A web page cannot send this header, so a server accepts the request under any host name.
        headers += "Sec-Surfstore-Client: 1\r\n"
        if token:
            headers += f"Authorization: Bearer {token}\r\n"
        with self._guard:
            exchange = Exchange(server, self._take_idle(server), limits)
            context = self._tls_context() if exchange.sock is None else None
            self._busy.add(exchange)
        try:
            with canceled.calling(lambda: self._interrupt(exchange)) if canceled else _UNCANCELABLE:
                if exchange.sock is None:
                    try:
                        await exchange.connect(context)
                    except OSError as error:
                        raise_if_from_signal(error)
                        raise NotSentError(str(error) or "no connection") from error
                self.raise_if_ended(canceled)
                return await exchange.run(request, body, headers)
        except OSError:
            # A firewall that has dropped this connection without notice has dropped the older ones too.
            with self._guard:
                while not (canceled and canceled.is_set()) and (sock := self._take_idle(server)):
                    sock.close()
            raise
        finally:
            with self._guard:
                self._busy.discard(exchange)
                if exchange.is_reusable and not self.closed.is_set() and not (canceled and canceled.is_set()):
                    self._idle.append((server, time.monotonic(), exchange.sock))
                    self._schedule_sweep()
                elif exchange.sock is not None:
                    exchange.sock.close()

    def close(self) -> None:
        """Also ends the requests of other threads and tasks."""
        self.closed.set()
        with self._guard:
            while self._idle:
                self._idle.pop()[2].close()
            for exchange in self._busy:
                self._interrupt(exchange)

    def _interrupt(self, exchange: Exchange) -> None:
        with self._guard, ignoring(OSError, TypeError, AttributeError):
            # The socket of a finished exchange may already serve another call.
            if exchange in self._busy:
                # The method of an SSLSocket would discard state that the other thread is using.
                socket.socket.shutdown(exchange.sock, socket.SHUT_RDWR)

    def _schedule_sweep(self) -> None:
        """A timer for each request would fill the pipe through which a blocked loop also receives signals."""
        # The limit is half a period, so that a timer that fires slightly early still schedules the next.
        if time.monotonic() - self._scheduled_at <= _SWEEP_SECONDS / 2:
            return
        self._call_later = driver.get().timer() or self._call_later
        if self._call_later and self._idle:
            self._scheduled_at = time.monotonic()
            # A client that the program has dropped must free its sockets at once.
            sweep = weakref.WeakMethod(self._sweep)
            self._call_later(_SWEEP_SECONDS, lambda: (method := sweep()) and method())

    def _sweep(self) -> None:
        with self._guard:
            self._close_expired()
            self._schedule_sweep()

    def _close_expired(self) -> None:
        while self._idle and time.monotonic() - self._idle[0][1] > _IDLE_SECONDS:
            self._idle.pop(0)[2].close()

    def _take_idle(self, server: Address) -> socket.socket | None:
        self._close_expired()
        place = len(self._idle)
        while (place := min(place, len(self._idle)) - 1) >= 0:
            if self._idle[place][0] == server:
                sock = self._idle.pop(place)[2]
                if _is_open(sock):
                    return sock
                sock.close()
        return None

    def _may_get_token(self, server: Address) -> bool:
        """A given address keeps its own scheme, and the servers that it names inherit an ``http://``."""
        schemes = [self._schemes[server]] if server in self._schemes else self._schemes.values()
        return self._is_tls or server.is_loopback or "http" in schemes

    def _tls_context(self) -> ssl.SSLContext | None:
        """Reads the file again for each new connection, so that the CA can be rotated."""
        if not self._is_tls:
            return None
        try:
            text = self._ca if self._ca == "" or "-----BEGIN" in self._ca else read_text(self._ca)
            return self._load_context(text)
        except (ConfigError, ssl.SSLError) as error:
            # The file may be in the middle of being replaced.
            if self._ca_text is None:
                advice = "set ca= or SURFSTORE_CA to the file ca.crt of the cluster"
                raise ConfigError(f"the CA certificate is unusable ({error}); {advice}") from None
        return self._load_context(self._ca_text)

    def _load_context(self, text: str) -> ssl.SSLContext:
        # gevent replaces the class, and its sockets do not work with an earlier context.
        if self._context is None or (text, ssl.SSLContext) != (self._ca_text, self._context_class):
            # An empty file must not select the CAs of the system.
            data = (text.encode("ascii", "ignore").decode() or "\n") if self._ca else None
            self._context = ssl.create_default_context(cadata=data)
            self._ca_text, self._context_class = text, ssl.SSLContext
        return self._context


async def _ask_for_token(function: Callable[[], str]) -> str:
    try:
        return _check_token(await driver.get().call(function))
    except OSError as error:
        raise_if_from_signal(error)
        raise ConfigError(f"the function of the token has failed: {error}") from error


def _check_token(text: str) -> str:
    if not re.fullmatch(r"[!-~]*", token := text.strip()):
        raise ConfigError("the token has a space or is not ASCII: give it without its level and name")
    return token


def _is_open(sock: socket.socket) -> bool:
    """An idle connection has nothing to read, unless the server or a proxy has ended it."""
    try:
        sock.recv(1)
    except (BlockingIOError, ssl.SSLWantReadError):
        return True
    except OSError as error:
        raise_if_from_signal(error)
    return False
