"""A generator of changes whose wait can be ended."""

from __future__ import annotations

import contextlib
import math
import time
import types
from collections.abc import Callable, Generator
from typing import TYPE_CHECKING, Any, Generic

from ._cancel import Event, run_until
from ._entries import Change, E
from ._errors import DeadlineError, Error


class Watch(Generator[Change[E], None, None], Generic[E]):
    """Unlike a plain generator, it can be closed while another thread waits in it. ``with`` closes it."""

    def __init__(
        self,
        follow: Callable[[Callable[[], float]], Generator[Change[E] | DeadlineError, None, None]],
        timeout: float | None,
    ) -> None:
        self._changes = follow(lambda: self._deadline)
        self._timeout = math.inf if timeout is None else timeout
        self._deadline: float = math.inf
        self._closed = Event()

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
        self._deadline = time.monotonic() + self._timeout
        try:
            outcome = run_until(self._closed, step, *args)
        except (Error, ValueError):
            # Closing can cut an answer short, or coincide with this call.
            if not self._closed.is_set():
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
