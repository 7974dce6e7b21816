"""Lets another thread end one call, at whichever request or pause the call is waiting."""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Callable, Iterator
from contextvars import ContextVar
from typing import TypeVar

T = TypeVar("T")


class Event:
    """Like ``threading.Event``, with callbacks. A wait also ends when the current call is canceled."""

    def __init__(self) -> None:
        self._event = threading.Event()
        self._callbacks: set[Callable[[], object]] = set()

    def is_set(self) -> bool:
        return self._event.is_set()

    def set(self) -> None:
        self._event.set()
        for callback in self._callbacks.copy():
            callback()

    def wait(self, seconds: float | None, canceled: Event | None = None) -> bool:
        canceled = canceled or cancellation.get()
        if canceled is None:
            return self._event.wait(seconds)
        woken = threading.Event()
        with self.calling(woken.set), canceled.calling(woken.set):
            woken.wait(seconds)
        return self.is_set()

    @contextlib.contextmanager
    def calling(self, callback: Callable[[], object]) -> Iterator[None]:
        """The callback may run twice, and shortly after the end of the block."""
        self._callbacks.add(callback)
        try:
            if self.is_set():
                callback()
            yield
        finally:
            self._callbacks.discard(callback)


#: The event that cancels the current call.
cancellation: ContextVar[Event | None] = ContextVar("cancellation", default=None)


def run_until(canceled: Event | None, work: Callable[..., T], *args: object) -> T:
    """Once the event is set, the requests of the work raise ClosedError. With None, nothing cancels it."""
    outer = cancellation.set(canceled)
    try:
        return work(*args)
    finally:
        cancellation.reset(outer)


def on_cancel(callback: Callable[[], object]) -> contextlib.AbstractContextManager[None]:
    canceled = cancellation.get()
    return contextlib.nullcontext() if canceled is None else canceled.calling(callback)
