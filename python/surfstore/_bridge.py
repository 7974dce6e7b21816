"""Runs blocking calls for an event loop, each in a thread of its own, and calls back into the loop."""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import functools
import inspect
import itertools
import math
import threading
import time
from collections.abc import AsyncIterator, Callable, Coroutine, Generator, Iterator
from concurrent.futures import Future
from typing import TYPE_CHECKING, Any, Generic, TypeVar

from ._cancel import Event, run_until
from ._errors import DeadlineError
from ._gate import Gate, Turn
from ._lease import Prompt
from ._runtime import log
from ._transport import call_later

if TYPE_CHECKING:
    from typing_extensions import Concatenate, ParamSpec

    P = ParamSpec("P")

T = TypeVar("T")
Resource = TypeVar("Resource", bound="contextlib.AbstractAsyncContextManager[Any]")

#: How long a canceled task waits for the clean-up of its call, which continues afterwards.
CLEAN_UP_SECONDS = 0.5
#: A request that has less time left is not begun.
_LAST_MOMENT_SECONDS = 0.1
_ITEMS_PER_CALL = 1_000
#: An event loop keeps only weak references to its tasks.
_callbacks: set[object] = set()


async def in_thread(work: Callable[[], T], discard: Callable[[T], object] = lambda _: None) -> T:
    """Canceling the task cancels the work. If the work succeeds nevertheless, ``discard`` gets the result."""
    loop, ended, canceled = asyncio.get_running_loop(), asyncio.Event(), Event()
    outcome: Future[T] = Future()

    def run() -> None:
        call_later.set(functools.partial(_call_later, loop))
        try:
            outcome.set_result(run_until(canceled, work))
        except BaseException as error:
            outcome.set_exception(error)
        # The loop may be closed by now.
        with contextlib.suppress(RuntimeError):
            loop.call_soon_threadsafe(ended.set)

    context = contextvars.copy_context()
    threading.Thread(target=context.run, args=(run,), name="surfstore call", daemon=True).start()
    try:
        await ended.wait()
    except asyncio.CancelledError:
        canceled.set()
        outcome.add_done_callback(lambda _: outcome.exception() or discard(outcome.result()))
        loop.call_later(CLEAN_UP_SECONDS, ended.set)
        await ended.wait()
        raise
    return outcome.result()


def _call_later(loop: asyncio.AbstractEventLoop, seconds: float, callback: Callable[[], object]) -> None:
    """Works from any thread. The timer does not keep the context variables of the task alive."""
    with contextlib.suppress(RuntimeError):
        # A stopped loop would only collect the callbacks.
        if loop.is_running():
            loop.call_soon_threadsafe(loop.call_later, seconds, callback, context=contextvars.Context())


async def shielded(work: Callable[[], T]) -> T:
    """For a clean-up, which continues if the task is canceled."""
    return await in_thread(lambda: run_until(None, work))


async def closing(close: Callable[[], object]) -> None:
    """If no thread can start, the loop does the work."""
    try:
        await shielded(close)
    except RuntimeError:
        close()


async def wait_for(event: Event, seconds: float | None, abandon: Callable[[], object] = lambda: None) -> bool:
    """Like ``event.wait``, without a thread. ``abandon`` runs if the event finds the loop closed."""
    if event.is_set():
        return True
    loop, woken = asyncio.get_running_loop(), asyncio.Event()

    def wake() -> None:
        try:
            loop.call_soon_threadsafe(woken.set)
        except RuntimeError:
            abandon()

    with contextlib.ExitStack() as stack:
        if seconds is not None and seconds != math.inf:
            stack.callback(loop.call_later(seconds, woken.set).cancel)
        stack.enter_context(event.calling(wake))
        await woken.wait()
    return event.is_set()


async def is_admitted(turn: Turn, seconds: float | None = None) -> bool:
    return await wait_for(turn.admitted, seconds, turn.leave)


async def wait_for_turn(turn: Turn, seconds: float) -> float:
    """Returns what is left of the seconds, which begin again whenever an earlier call has arrived.

    So a burst fails in an outage, but not on a cluster that answers.
    """
    began, left = time.monotonic(), seconds
    while not turn.admitted.is_set():
        await is_admitted(turn, left)
        left = max(began, turn.gate.arrived_at) + seconds - time.monotonic()
        if left < min(seconds / 2, _LAST_MOMENT_SECONDS) or left <= 0:
            raise DeadlineError("no server has answered this client's earlier locks and leases in time")
    return left


class Calls(threading.local):
    """Limits a client's calls on each event loop, because each takes a thread, a socket and a session."""

    _loop: asyncio.AbstractEventLoop | None = None

    def __init__(self, size: int = 64) -> None:
        self._size = size

    def __reduce__(self) -> tuple[object, ...]:
        return Calls, (self._size,)

    def turn(self) -> Turn:
        if self._loop is not asyncio.get_running_loop():
            self._loop, self._gate = asyncio.get_running_loop(), Gate(self._size)
        return Turn(self._gate)

    async def run(self, work: Callable[[], T]) -> T:
        with self.turn() as turn:
            await is_admitted(turn)
            return await in_thread(work)


def awaitable(
    method: Callable[Concatenate[Any, P], T],
) -> Callable[Concatenate[Any, P], Coroutine[Any, Any, T]]:
    """Makes a method for a class that has the blocking object in ``_plain``, and its limit in ``_calls``."""

    @functools.wraps(method)
    async def call(self: Any, /, *args: P.args, **options: P.kwargs) -> T:
        result: T = await self._calls.run(lambda: getattr(self._plain, method.__name__)(*args, **options))
        return result

    return call


def iterable(
    method: Callable[Concatenate[Any, P], Iterator[T]],
) -> Callable[Concatenate[Any, P], AsyncIterator[T]]:
    """Like ``awaitable``, for a method that returns an iterator."""
    begin = awaitable(method)

    @functools.wraps(method)
    async def iterate(self: Any, /, *args: P.args, **options: P.kwargs) -> AsyncIterator[T]:
        items = await begin(self, *args, **options)
        while batch := await self._calls.run(lambda: list(itertools.islice(items, _ITEMS_PER_CALL))):
            for item in batch:
                yield item

    return iterate


class Opening(Coroutine[Any, Any, Resource], Generic[Resource]):
    """A coroutine that also works in ``async with``, which then enters its result."""

    def __init__(self, coroutine: Coroutine[Any, Any, Resource]) -> None:
        self._coroutine = coroutine

    def send(self, value: Any) -> Any:
        return self._coroutine.send(value)

    def throw(self, *exception: Any) -> Any:
        return self._coroutine.throw(*exception)

    def close(self) -> None:
        self._coroutine.close()

    def __await__(self) -> Generator[Any, None, Resource]:
        return self._coroutine.__await__()

    async def __aenter__(self) -> Resource:
        self._resource = await self._coroutine
        await self._resource.__aenter__()
        return self._resource

    async def __aexit__(self, *exception: Any) -> None:
        await self._resource.__aexit__(*exception)


def on_this_loop(callback: Callable[[], object] | None) -> Callable[[], object] | None:
    """Returns a function for any thread. The callback may be a coroutine function."""
    if callback is None:
        return None
    loop = asyncio.get_running_loop()

    async def call() -> None:
        _callbacks.add(task := asyncio.current_task())
        try:
            if inspect.isawaitable(result := callback()):
                await result
        except Exception:
            log.exception("on_lost has failed")
        finally:
            _callbacks.discard(task)

    def schedule() -> None:
        with contextlib.suppress(RuntimeError):
            loop.call_soon_threadsafe(lambda: loop.create_task(call()))

    return Prompt(schedule)
