"""Admits a limited number of threads or tasks at a time, in the order of their arrival."""

from __future__ import annotations

import threading
from collections import OrderedDict

from ._cancel import Event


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

    @property
    def has_arrivals(self) -> bool:
        return any(self._inside.copy().values())

    def join(self) -> Turn:
        turn = Turn(self)
        with self._guard:
            if self._waiting or len(self._inside) >= self._size:
                self._waiting[turn] = None
            else:
                self._admit(turn)
        return turn

    def _admit(self, turn: Turn) -> None:
        self._inside[turn] = False
        turn.admitted.set()

    def _admit_waiters(self) -> None:
        # A waiter whose event loop is closed leaves during its admission.
        if self._is_admitting:
            return
        try:
            self._is_admitting = True
            while self._waiting and len(self._inside) < self._size:
                if self._is_ordered and not all(self._inside.values()):
                    return
                self._admit(self._waiting.popitem(last=False)[0])
        finally:
            self._is_admitting = False


class Turn:
    """A place in front of a gate or behind it. ``with`` gives the place up."""

    def __init__(self, gate: Gate) -> None:
        self.gate, self.admitted = gate, Event()

    def arrive(self, has_arrived: bool = True) -> None:
        with self.gate._guard:
            if self in self.gate._inside:
                self.gate._inside[self] = has_arrived
                self.gate._admit_waiters()

    def leave(self) -> None:
        with self.gate._guard:
            self.gate._waiting.pop(self, None)
            self.gate._inside.pop(self, None)
            self.gate._admit_waiters()

    def __enter__(self) -> Turn:
        return self

    def __exit__(self, *_: object) -> None:
        self.leave()
