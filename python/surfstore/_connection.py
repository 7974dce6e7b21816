"""Repeats a call on the servers of a cluster until it has an answer, so that a write takes effect once."""

from __future__ import annotations

import contextlib
import copy
import itertools
import json
import logging
import math
import os
import random
import re
import ssl
import time
from collections.abc import Iterator
from typing import Any
from urllib.parse import quote

from ._addresses import Address, parse_address, without_placeholders
from ._driver import Event, driver
from ._entries import Json, parse_json
from ._errors import (
    CompactedError,
    DeadlineError,
    DeniedError,
    Error,
    NotFoundError,
    RefusedError,
)
from ._exchange import Answer, Limits
from ._probe import Probe
from ._progress import Deadline, Line, Transfer
from ._runtime import log, raise_if_from_signal, warn
from ._transport import NotSentError, Transport

#: How long the first attempts wait for a server. Later rounds wait longer, because the cluster may be slow.
PATIENCE = 3.0
#: The default timeout, which follows progress.
_TIMEOUT_SECONDS = 30
#: On a saturated link, the question whether a server is ready waits behind the uploads.
_READY_SECONDS = 15
_LAST_MOMENT_SECONDS = 0.05
_SECONDS_PER_BYTE = 4 / 2**20
_WITHOUT_EFFECT = {"notLeader", "noLeader", "overloaded", "superseded"}
_ERRORS = {"notAllowed": DeniedError, "compacted": CompactedError, "leaseNotFound": NotFoundError}
_encode_json = json.JSONEncoder(ensure_ascii=False, allow_nan=False, separators=(",", ":")).encode
#: The least time between two attempts to read the members.
_DISCOVERY_SECONDS = 5
#: The retries of a request become a warning after this time, which an election rarely takes.
_QUIET_SECONDS = 1
#: The least time between two such warnings.
_WARNING_SECONDS = 30


class Connection:
    """Safe in threads, and after a fork."""

    def __init__(
        self, servers: list[Address], transport: Transport, timeout: float | None, note: str
    ) -> None:
        self.transport, self.timeout, self._note = transport, timeout, note
        self._given = self._servers = servers
        self._current = servers[0]
        #: The configuration whose members are in the list, as a header names it.
        self._configuration: bytes | None = None
        self._next_discovery = self._next_warning = time.monotonic()
        #: The idle sessions, each with its last sequence number. A session has one write in flight.
        self._sessions: list[tuple[str, int]] = []
        self._lines: dict[Address, Line] = {}
        self._pid = os.getpid()

    def __reduce__(self) -> tuple[object, ...]:
        """A copy knows the same servers, and has sessions of its own."""
        known = {"_servers": self._servers, "_current": self._current, "_configuration": self._configuration}
        return Connection, (self._given, self.transport, self.timeout, self._note), known

    @contextlib.contextmanager
    def reopened(self) -> Iterator[Connection]:
        """For a clean-up after the client has been closed."""
        other = copy.copy(self)
        other.transport, other._sessions = copy.copy(self.transport), self._sessions
        with contextlib.closing(other.transport):
            yield other

    def deadline(self, timeout: float | None) -> Deadline:
        seconds = self.timeout if timeout is None else timeout
        if seconds is None:
            return Deadline(time.monotonic() + _TIMEOUT_SECONDS, grace=_TIMEOUT_SECONDS)
        return Deadline(time.monotonic() + seconds)

    def seconds_of(self, timeout: float | None) -> float:
        return self.deadline(timeout).end - time.monotonic()

    async def pause(self, attempt: int, deadline: Deadline, canceled: Event | None = None) -> None:
        """An exponential backoff with jitter, from 50 ms to 1 s."""
        seconds = min(1.0, 0.05 * 2 ** min(attempt, 5)) * (0.5 + random.random() / 2)
        await self.transport.closed.wait(min(seconds, deadline.end - time.monotonic()), canceled)

    async def call(
        self,
        path: str,
        members: Json,
        timeout: float | None,
        patience: float = PATIENCE,
        canceled: Event | None = None,
    ) -> Json:
        """For a read, or a write that may be repeated."""
        return _read_result(
            await self.request(f"POST {path}", members, self.deadline(timeout), "", patience, canceled)
        )

    async def write(self, path: str, members: Json, timeout: float | None, note: str | None = None) -> Json:
        self.notice_fork()
        deadline = self.deadline(timeout)
        text = (self._note if note is None else note).strip()
        if len(text) > 100:
            raise ValueError("shorten the note to 100 characters")
        headers = f"SurfStore-Note: {quote(text, errors='replace')}\r\n" if text else ""
        while True:
            session, sequence = await self._take_session(deadline)
            numbered = {**members, "request": {"clientId": session, "sequence": sequence + 1}}
            try:
                return _read_result(
                    await self.request(f"POST {path}", numbered, deadline, headers), is_write=True
                )
            except Error as error:
                if error.code not in ("sessionExpired", "staleRequest", "requestReused"):
                    raise
                session = ""
                self._sessions.clear()
                if error.may_have_applied:
                    raise
            finally:
                if session:
                    self._sessions.append((session, sequence + 1))

    async def _take_session(self, deadline: Deadline) -> tuple[str, int]:
        with contextlib.suppress(IndexError):
            return self._sessions.pop()
        return parse_json(await self.request("POST /sessions", b"", deadline))["clientId"], 0

    async def request(
        self,
        request: str,
        content: Json | bytes,
        deadline: Deadline,
        headers: str = "",
        patience: float = PATIENCE,
        canceled: Event | None = None,
    ) -> bytes:
        """Returns the body of the first successful answer."""
        self.notice_fork()
        is_write = isinstance(content, dict) and "request" in content
        is_in_doubt, began = False, time.monotonic()
        failures: dict[Address, Error] = {}
        try:
            for attempt in itertools.count():
                servers, denials = self._servers, 0
                first = servers.index(self._current) if self._current in servers else 0
                for server in servers[first:] + servers[:first]:
                    self.transport.raise_if_ended(canceled)
                    if time.monotonic() >= deadline.end:
                        raise _deadline_error(list(failures.values()))
                    seconds = patience * (1 + min(attempt, 3))
                    outcome = await self._attempt(
                        server, request, content, headers, seconds, deadline, canceled
                    )
                    if isinstance(outcome, bytes):
                        self._current = server
                        return outcome
                    deadline.note_failure()
                    denials += isinstance(outcome, DeniedError)
                    # While tokens or certificates are rotated, the other servers may accept this client.
                    if not isinstance(outcome, (DeadlineError, DeniedError)) or 2 * denials > len(servers):
                        raise outcome
                    is_in_doubt |= outcome.may_have_applied
                    self.transport.raise_if_ended(canceled)
                    # An attempt that the deadline has cut off says less than the server's earlier answer.
                    if server not in failures or deadline.end - time.monotonic() > _LAST_MOMENT_SECONDS:
                        failures[server] = outcome
                    self._log_retry(request, outcome, began, deadline.end)
                    self._current = servers[(servers.index(server) + 1) % len(servers)]
                await self.pause(attempt, deadline, canceled)
        except Error as error:
            error.may_have_applied = is_write and is_in_doubt
            raise
        raise AssertionError

    def _log_retry(self, request: str, failure: Error, began: float, deadline: float) -> None:
        now, level = time.monotonic(), logging.INFO
        if now >= deadline:
            return
        if now >= max(began + _QUIET_SECONDS, self._next_warning):
            self._next_warning, level = now + _WARNING_SECONDS, logging.WARNING
        log.log(level, "retrying %s after %.1f s: %s", request, now - began, failure)

    async def _attempt(
        self,
        server: Address,
        request: str,
        content: Any,
        headers: str,
        patience: float,
        deadline: Deadline,
        canceled: Event | None,
    ) -> bytes | Error:
        """A failure that another server, or a later attempt, may not have is a DeadlineError."""
        servers, left = self._servers, max(deadline.end - time.monotonic(), 0.001)
        seconds, wait = min(patience, left), 0.0
        if isinstance(content, dict):
            text = _encode_json({**content, "timeout_ms": max(1, int(seconds * 700))})
            wait = (content.get("wait_ms") or 0) / 1000
            # This error handler writes the lone surrogates of a binary name as escapes of JSON.
            content = text.encode("utf-8", "backslashreplace")
            headers += "Content-Type: application/json\r\n"
        end, line = deadline.end, None
        if request.startswith(("GET /blocks/", "PUT /blocks/")):
            # A block may take any time while it makes progress.
            end, line = math.inf, self._lines.setdefault(server, Line())
        elif wait:
            # The answer to a poll that lasts until the deadline needs a moment to arrive.
            end = max(end, time.monotonic() + wait + 1)
        size = len(content)
        transfer = Transfer(deadline, size, lambda padding: self._is_ready(server, padding), line)
        limits = Limits(seconds + wait + size * _SECONDS_PER_BYTE, end, transfer)
        if len(servers) > 1 and left < patience * len(servers):
            probe = Probe(self.transport, server, servers)
            limits = limits._replace(is_frozen=probe.is_frozen, probe_after=wait + seconds / 4)
        try:
            answer = await self.transport.send(server, request, content, headers, limits, canceled)
        except DeniedError as denial:
            return denial
        except OSError as cause:
            raise_if_from_signal(cause)
            if isinstance(cause.__cause__, ssl.SSLCertVerificationError):
                return DeniedError(f"{server}: {cause}; check ca= or SURFSTORE_CA")
            is_handshake = isinstance(cause.__cause__, (ssl.SSLError, ConnectionResetError))
            advice = "; if the server has no TLS, remove ca= or SURFSTORE_CA" if is_handshake else ""
            error = DeadlineError(f"{server}: {str(cause) or type(cause).__name__}{advice}")
            error.may_have_applied = not isinstance(cause, NotSentError)
            return error
        finally:
            transfer.end_upload()
        if answer.status >= 300:
            return _error_of(server, answer)
        if request.startswith("PUT ") and answer.status not in (201, 204):
            # A login page answers every request with 200.
            return DeadlineError(
                f"{server}: the block was not stored; status {answer.status}, as from a proxy"
            )
        is_new = self._configuration is None or answer.configuration not in (b"", self._configuration)
        if is_new and time.monotonic() >= self._next_discovery:
            self._next_discovery = time.monotonic() + _DISCOVERY_SECONDS
            ended = self._start_discovery(server, answer.configuration)
            await ended.wait(min(seconds / 4, 0.5, max(end, deadline.end) - time.monotonic()))
        return answer.body

    def _start_discovery(self, server: Address, configuration: bytes) -> Event:
        ended = Event()

        async def discover() -> None:
            try:
                await self._discover(server, configuration)
            finally:
                ended.set()

        driver.get().start("discovery", discover)
        return ended

    async def _discover(self, server: Address, configuration: bytes) -> None:
        """Adds the members that a server names, unless their addresses do not lead to that cluster."""
        status = await self._status_of(server)
        if status is None:
            return
        self._configuration = configuration
        own = parse_address(str(status.get("self")))
        # Behind a proxy or outside a container, the server's own address may lead nowhere, or elsewhere.
        other = status if own == server else own and await self._status_of(own)
        if other and abs(other.get("uptime", -9) - status.get("uptime", 9)) <= 5:
            is_same = all(other.get(name) == status.get(name) for name in ("id", "cluster"))
            members = [parse_address(each["address"]) for each in status.get("members", []) if is_same]
            self._servers = list(dict.fromkeys(self._given + without_placeholders(members)))

    async def _status_of(self, server: Address) -> Json | None:
        """Empty if the server gives no status, and None if it does not answer."""
        with contextlib.suppress(OSError, Error):
            answer = await self.transport.send(server, "GET /admin/status", b"", "", Limits(2))
            return parse_json(answer.body) if answer.status == 200 and answer.body[:1] == b"{" else {}
        return None

    async def _is_ready(self, server: Address, padding: int) -> bool:
        headers = f"Surfstore-Padding: {'x' * padding}\r\n" if padding else ""
        with contextlib.suppress(OSError, Error):
            answer = await self.transport.send(server, "GET /readyz", b"", headers, Limits(_READY_SECONDS))
            return answer.status == 200
        return False

    def notice_fork(self) -> None:
        if self._pid != os.getpid():
            self.transport.reset()
            self._sessions, self._pid = [], os.getpid()


def _read_result(body: bytes, is_write: bool = False) -> Json:
    try:
        result = parse_json(body)
    except RefusedError as error:
        # A proxy may have cut or replaced the answer of a server.
        error.may_have_applied = is_write
        raise
    if "warning" in result:
        warn(str(result["warning"]))
    return result


def _deadline_error(failures: list[Error]) -> DeadlineError:
    """Names each server's failure, so that a server that is down does not hide the answer of another."""
    reasons = "; ".join(map(str, failures)) or "no time was left to ask a server"
    error = DeadlineError(f"no server has answered in time; {reasons}")
    error.code = next((each.code for each in failures if each.code), "")
    return error


def _error_of(server: Address, answer: Answer) -> Error:
    text = answer.body[:2_000].decode(errors="replace").strip()
    if not text or text.startswith("<"):
        text = f"status {answer.status}, as from a proxy"
    code = found[1] if (found := re.match(r"(\w+): ", text)) else ""
    error: Error
    # Proxies have statuses of their own, such as 524, after which a write may have taken effect.
    is_temporary = answer.status in (408, 429, 500, 502, 503, 504) or answer.status > 511
    if is_temporary and code != "levelTooLow":
        error = DeadlineError(f"{server}: {text}")
        error.may_have_applied = code not in _WITHOUT_EFFECT
    else:
        advice = "; check token= or SURFSTORE_TOKEN" if answer.status == 401 else ""
        error = _ERRORS.get(code, RefusedError)(text.rstrip(".") + advice)
    error.code = code
    return error
