"""Extends the default time limits of a request while its bytes move."""

from __future__ import annotations

import math
import time
from collections.abc import Callable

from ._driver import Call, driver

#: The rate that servers require of their clients.
_BYTES_PER_SECOND_MIN = 500
#: The throughput of one of 16 connections on a link of 1 Mbit/s.
_SLOW_LINK_BYTES_PER_SECOND = 8_000
#: A smaller request leaves with the first packets of a connection.
_UPLOAD_BYTES_MIN = 16 * 1024
#: How long a block may wait for its turn. Without a limit, a busy client would never leave a dead connection.
_TURN_SECONDS = 15
#: One transfer may break off and be repeated. A server that refuses every upload must not hold a call.
_BROKEN_TRANSFERS_MAX = 1
#: The padding of a question that measures the link. Proxies accept headers of up to 8 KiB.
_PADDING_BYTES = 7_000
#: A request has stalled after this multiple of the time that it would take at the rate of such a question.
_STALL_FACTOR = 2
#: The share of the time that such questions may occupy the link.
_MEASURING_SHARE = 0.1


class Deadline:
    """Progress postpones it, but to no more than ``grace`` seconds from now. Without a grace, it is fixed."""

    def __init__(self, end: float, grace: float = 0) -> None:
        self.end, self._grace = end, grace
        self._has_earned = False
        self._broken_transfers = 0
        #: Whether a large request has stalled. Later attempts are patient, in case that judgment was wrong.
        self.has_stalled = False

    def earn(self, seconds: float) -> None:
        if self._grace and self._broken_transfers <= _BROKEN_TRANSFERS_MAX:
            self._has_earned = True
            self.end = min(self.end + seconds, time.monotonic() + self._grace)

    def note_failure(self) -> None:
        self._broken_transfers += self._has_earned
        self._has_earned = False


class Line:
    """What the parallel blocks of one server share: while some of them move, the others wait their turn."""

    moved_at = -math.inf


class Transfer:
    """Follows the bytes of one attempt.

    The progress of a request is invisible, because the kernel and proxies accept megabytes at once. It counts
    as moving for as long as a slow link would need for it, provided that the server keeps reporting on
    another connection that it is ready, which a frozen server or one without a majority does not. If padded
    questions show that the link would long have carried the request, its own connection has probably died.
    """

    def __init__(
        self, deadline: Deadline, size: int, is_ready: Callable[[int], Call[bool]], line: Line | None
    ) -> None:
        self.deadline, self._is_ready, self._line = deadline, is_ready, line
        self._ready_at = self._asked_at = self._sent_at = time.monotonic()
        # Blocks share the link, and are too small to be worth measuring it.
        self._size, self._measures_after = size, math.inf if line or deadline.has_stalled else 0.0
        self._is_asking = self._has_answer = False
        seconds = size / _SLOW_LINK_BYTES_PER_SECOND if size >= _UPLOAD_BYTES_MIN else 0
        self._upload_end = self._asked_at + seconds
        self._turn_end = self._asked_at + _TURN_SECONDS

    @property
    def is_uploading(self) -> bool:
        return time.monotonic() < self._upload_end

    @property
    def moved_at(self) -> float:
        """The last sign of progress that the attempt's own socket does not show."""
        return max(self._ready_at, min(self._line.moved_at, self._turn_end) if self._line else -math.inf)

    def received(self, count: int) -> None:
        self.end_upload()
        # The first bytes may be a whole refusal, which is no progress.
        if self._has_answer:
            self.deadline.earn(count / _BYTES_PER_SECOND_MIN)
        self._has_answer = True
        if self._line and count:
            self._line.moved_at = time.monotonic()

    def end_upload(self) -> None:
        self._upload_end = -math.inf

    def ask_if_due(self, seconds_left: float) -> None:
        """During an upload, asks the server when a third of the time that was left has passed."""
        now = time.monotonic()
        if not self._is_asking and now - self._asked_at > max(0.1, seconds_left / 2):
            self._is_asking = True
            driver.get().start("ping", self._ask)

    async def _ask(self) -> None:
        began = time.monotonic()
        elapsed = began - self._sent_at
        padding = _PADDING_BYTES if elapsed >= self._measures_after else 0
        is_ready = await self._is_ready(padding)
        if padding:
            self._measures_after = elapsed + (time.monotonic() - began) / _MEASURING_SHARE
        if is_ready and self._upload_end > -math.inf:
            if padding and elapsed > _STALL_FACTOR * (time.monotonic() - began) * self._size / padding:
                self.deadline.has_stalled = True
                self.end_upload()
            else:
                self._ready_at = time.monotonic()
                self.deadline.earn(math.inf)
        self._asked_at, self._is_asking = time.monotonic(), False
