"""The waits of the package. Its logic consists of coroutines, which wait only through a driver.

The blocking driver never suspends a coroutine, so ``run`` completes one without an event loop. The logic has
no asynchronous generators, because a loop that happens to run in the same thread would adopt and close them.
"""

from __future__ import annotations

import contextlib
import functools
import inspect
import math
import select
import socket
import threading
import types
from collections.abc import Callable, Coroutine, Iterator, Sequence
from contextvars import ContextVar
from typing import TYPE_CHECKING, Any, TypeVar

from ._runtime import ignoring, start, start_thread

if TYPE_CHECKING:
    from typing_extensions import ParamSpec

    P = ParamSpec("P")

T = TypeVar("T")
Call = Coroutine[Any, Any, T]
Callback = Callable[[], object]
Timer = Callable[[float, Callback], None]


class Event:
    """Any thread may set it, and threads and tasks may wait for it."""

    def __init__(self) -> None:
        self._is_set = False
        self._callbacks: set[Callback] = set()

    def is_set(self) -> bool:
        return self._is_set

    def set(self) -> None:
        self._is_set = True
        for callback in self._callbacks.copy():
            callback()

    async def wait(
        self, seconds: float | None = None, canceled: Event | None = None, abandon: Callback | None = None
    ) -> bool:
        """Also ends when ``canceled`` is set. ``abandon`` runs if the waiter's event loop has been closed."""
        if not self._is_set:
            limit = math.inf if seconds is None else max(0, seconds)
            await driver.get().wait_for_either(self, canceled or self, limit, abandon)
        return self._is_set

    @contextlib.contextmanager
    def calling(self, callback: Callback) -> Iterator[None]:
        """The callback may run twice, and shortly after the end of the block."""
        self._callbacks.add(callback)
        try:
            if self._is_set:
                callback()
            yield
        finally:
            self._callbacks.discard(callback)


class _CarriedStopError(RuntimeError):
    """Carries a StopIteration of the program through the coroutines, which cannot raise one (PEP 479)."""


class Driver:
    """Blocks the calling thread, and runs concurrent work in further threads."""

    async def wait_for_socket(self, sock: socket.socket, is_write: bool, seconds: float) -> bool:
        """Returns False if the socket has not become ready in time."""
        # ``select`` fails for high descriptors, except on Windows, which has no ``poll``.
        if not hasattr(select, "poll"):
            return any(select.select([] if is_write else [sock], [sock] if is_write else [], [sock], seconds))
        poll = select.poll()
        poll.register(sock, select.POLLOUT if is_write else select.POLLIN)
        return bool(poll.poll(seconds * 1000))

    async def wait_for_either(self, one: Event, other: Event, seconds: float, _: Callback | None) -> None:
        asleep = threading.Lock()
        asleep.acquire()

        def wake() -> None:
            with contextlib.suppress(RuntimeError):
                asleep.release()

        with one.calling(wake), other.calling(wake):
            asleep.acquire(timeout=seconds if seconds < threading.TIMEOUT_MAX else -1)

    async def call(self, function: Callable[[], T]) -> T:
        """For code that may block: a function of the program, or the lookup of a name."""
        try:
            return function()
        except StopIteration as stop:
            raise _CarriedStopError(stop) from stop

    def start(self, name: str, work: Callable[[], Call[None]], is_optional: bool = False) -> None:
        """Runs finite work beyond the current call. If no thread can start, optional work is skipped."""
        with ignoring(RuntimeError):
            (start_thread if is_optional else start)(name, lambda: run(work()))

    async def gather(self, action: Callable[[Any], Call[T]], items: Sequence[Any]) -> list[T | BaseException]:
        """Uses daemon threads, because a ThreadPoolExecutor would delay the exit after Ctrl-C."""
        outcomes: dict[int, T | BaseException] = {}

        def work(place: int) -> None:
            try:
                outcomes[place] = run(action(items[place]))
            except Exception as error:
                outcomes[place] = error

        for join in [start("transfer", work, place) for place in range(len(items))]:
            join(None)
        return [outcomes[place] for place in range(len(items))]

    def timer(self) -> Timer | None:
        """A timer that any thread may use later, if the driver has one."""
        return None


_BLOCKING = Driver()
#: Each public method selects its driver, because a blocking call may be made from a task, and vice versa.
driver: ContextVar[Driver] = ContextVar("driver", default=_BLOCKING)


def run(call: Call[T]) -> T:
    """Runs a coroutine of the package in this thread."""
    outer = driver.set(_BLOCKING)
    try:
        call.send(None)
    except StopIteration as stop:
        result: T = stop.value
        return result
    finally:
        driver.reset(outer)
    raise AssertionError("a blocking call was suspended")


def blocking(coroutine: Callable[P, Call[T]]) -> Callable[P, T]:
    """Makes a blocking method of a coroutine function, which ``coroutine_of`` returns."""

    @functools.wraps(coroutine)
    def method(*args: P.args, **options: P.kwargs) -> T:
        try:
            return run(coroutine(*args, **options))
        except _CarriedStopError as carrier:
            stop: StopIteration = carrier.args[0]
        raise stop

    vars(method).update(coroutine=coroutine, __wrapped__=_declaration_of(coroutine))
    return method


def _declaration_of(coroutine: Callable[..., object]) -> Callable[..., object]:
    """A plain function with the same signature, and with the globals that its annotations need.

    Mocks and frameworks follow ``__wrapped__``, and must not take a blocking method for a coroutine function.
    """
    declaration = types.FunctionType((lambda: None).__code__, coroutine.__globals__, coroutine.__name__)
    vars(declaration).update(__signature__=inspect.signature(coroutine))
    return declaration


def coroutine_of(method: Callable[P, T]) -> Callable[P, Call[T]]:
    coroutine: Callable[P, Call[T]] = vars(method)["coroutine"]
    return coroutine
