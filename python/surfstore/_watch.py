"""A generator of changes whose wait can be ended."""

from __future__ import annotations

import contextlib
import math
import time
import types
from collections.abc import Callable, Generator
from typing import TYPE_CHECKING, Any, Generic

from ._cancel import Event
from ._entries import Change, E
from ._errors import DeadlineError, Error


class Wait:
    """What ends the wait for a change. A signal handler that interrupts the wait is not affected."""

    def __init__(self, timeout: float | None) -> None:
        self.timeout = math.inf if timeout is None else timeout
        self.deadline = math.inf
        self.closed = Event()


class Watch(Generator[Change[E], None, None], Generic[E]):
    """Unlike a plain generator, it can be closed while another thread waits in it. ``with`` closes it."""

    def __init__(self, changes: Generator[Change[E] | DeadlineError, None, None], wait: Wait) -> None:
        self._changes: Generator[Change[E] | DeadlineError, None, None] = changes
        self._wait, self._closed = wait, wait.closed

    def send(self, value: None) -> Change[E]:
        return self._resume(self._changes.send, value)

    def throw(self, *exception: Any) -> Change[E]:
        return self._resume(self._changes.throw, *exception)

    def close(self) -> None:
        self._closed.set()
        # A generator that is running ends by itself.
        with contextlib.suppress(ValueError):
            self._changes.close()

    def __enter__(self) -> Watch[E]:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _resume(self, step: Callable[..., Change[E] | DeadlineError], *args: object) -> Change[E]:
        was_closed = self._closed.is_set()
        self._wait.deadline = time.monotonic() + self._wait.timeout
        try:
            outcome = step(*args)
        except (Error, ValueError):
            # Closing can cut an answer short, or coincide with this call.
            if not self._closed.is_set() or (was_closed and step == self._changes.throw):
                raise
        if self._closed.is_set():
            raise StopIteration
        if isinstance(outcome, DeadlineError):
            raise outcome
        return outcome

    if not TYPE_CHECKING:
        # Frameworks recognize a stream with ``inspect.isgenerator``.
        __class__ = types.GeneratorType

        def __getattr__(self, name):
            return getattr(object.__getattribute__(self, "_changes"), name)
