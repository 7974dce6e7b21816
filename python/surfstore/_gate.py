"""Admits a limited number of threads or tasks at a time, in the order of their arrival."""

from __future__ import annotations

import math
import threading
import time
from collections import OrderedDict

from ._driver import Event
from ._errors import DeadlineError

#: A request that has less time left is not begun.
_LAST_MOMENT_SECONDS = 0.1


class Gate:
    """Safe in threads. ``asyncio.Semaphore`` is not, and in Python 3.9 it loses places to canceled tasks."""

    def __init__(self, size: int, is_ordered: bool = False) -> None:
        """If ``is_ordered``, a waiter is admitted only when all earlier ones have called ``arrive``."""
        self._size, self._is_ordered = size, is_ordered
        self._guard = threading.RLock()
        self._waiting: OrderedDict[Turn, None] = OrderedDict()
        #: For each admitted turn, whether it has arrived.
        self._inside: dict[Turn, bool] = {}
        self._is_admitting = False
        #: The time of the last arrival.
        self.arrived_at = -math.inf

    @property
    def has_arrivals(self) -> bool:
        return any(self._inside.copy().values())

    def _admit_waiters(self) -> None:
        # A waiter whose event loop is closed leaves during its admission.
        if self._is_admitting:
            return
        try:
            self._is_admitting = True
            while self._waiting and len(self._inside) < self._size:
                if self._is_ordered and not all(self._inside.values()):
                    return
                # In this order, a second call completes an admission that Ctrl-C has interrupted.
                turn = next(iter(self._waiting))
                turn.admitted.set()
                if turn in self._waiting:
                    self._inside[turn] = False
                    del self._waiting[turn]
        finally:
            self._is_admitting = False


class Turn:
    """A place in front of a gate or behind it. ``with`` joins the gate, and leaves it."""

    def __init__(self, gate: Gate) -> None:
        self.gate, self.admitted = gate, Event()

    def join(self) -> None:
        gate = self.gate
        with gate._guard:
            if gate._waiting or len(gate._inside) >= gate._size:
                gate._waiting[self] = None
            else:
                gate._inside[self] = False
                self.admitted.set()

    async def wait(self, seconds: float | None = None) -> bool:
        """Returns whether the turn is admitted."""
        return await self.admitted.wait(seconds, abandon=self.leave)

    async def wait_while_moving(self, seconds: float) -> float:
        """Returns what is left of the seconds, which begin again whenever an earlier call has arrived.

        So a burst fails in an outage, but not on a cluster that answers.
        """
        began, left = time.monotonic(), seconds
        while not self.admitted.is_set():
            await self.wait(left)
            left = max(began, self.gate.arrived_at) + seconds - time.monotonic()
            if left < min(seconds / 2, _LAST_MOMENT_SECONDS) or left <= 0:
                raise DeadlineError("no server has answered this client's earlier locks and leases in time")
        return left

    def arrive(self, has_arrived: bool = True) -> None:
        with self.gate._guard:
            if has_arrived:
                self.gate.arrived_at = time.monotonic()
            if self in self.gate._inside:
                self.gate._inside[self] = has_arrived
                self.gate._admit_waiters()

    def leave(self) -> None:
        with self.gate._guard:
            self.gate._waiting.pop(self, None)
            self.gate._inside.pop(self, None)
            self.gate._admit_waiters()

    def finish(self) -> None:
        """Leaves after an answer of the servers."""
        self.arrive()
        self.leave()

    def __enter__(self) -> Turn:
        self.join()
        return self

    def __exit__(self, *_: object) -> None:
        self.leave()
