"""Runs blocking calls for an event loop, each in a thread of its own, and calls back into the loop."""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import functools
import inspect
import itertools
import threading
from collections.abc import AsyncIterable, AsyncIterator, Callable, Coroutine, Generator, Iterator
from concurrent.futures import CancelledError, Future
from typing import TYPE_CHECKING, Any, Generic, TypeVar

from ._cancel import Event, on_cancel, run_until
from ._errors import ClosedError
from ._runtime import log, warn
from ._source import claim
from ._transport import call_later

if TYPE_CHECKING:
    from typing_extensions import ParamSpec

    P = ParamSpec("P")

T = TypeVar("T")
Resource = TypeVar("Resource", bound="contextlib.AbstractAsyncContextManager[Any]")

#: How long a canceled task waits for the clean-up of its call, which continues afterwards.
_CLEAN_UP_SECONDS = 0.5
#: Each running call takes a thread, a socket and a session.
_CALLS_MAX = 64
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
        loop.call_later(_CLEAN_UP_SECONDS, ended.set)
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


class Calls(threading.local):
    """Limits the ordinary calls of one client on each event loop."""

    _loop: asyncio.AbstractEventLoop | None = None

    def __reduce__(self) -> tuple[object, ...]:
        return Calls, ()

    async def run(self, work: Callable[[], T]) -> T:
        if self._loop is not asyncio.get_running_loop():
            self._loop, self._slots = asyncio.get_running_loop(), asyncio.Semaphore(_CALLS_MAX)
        async with self._slots:
            return await in_thread(work)

    def awaitable(self, method: Callable[P, T]) -> Callable[P, Coroutine[Any, Any, T]]:
        @functools.wraps(method)
        async def call(*args: P.args, **options: P.kwargs) -> T:
            return await self.run(lambda: method(*args, **options))

        return call

    def iterable(self, method: Callable[P, Iterator[T]]) -> Callable[P, AsyncIterator[T]]:
        @functools.wraps(method)
        async def iterate(*args: P.args, **options: P.kwargs) -> AsyncIterator[T]:
            items = await self.run(lambda: method(*args, **options))
            while batch := await self.run(lambda: list(itertools.islice(items, _ITEMS_PER_CALL))):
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


def on_this_loop(callback: Callable[[], object] | None) -> Callable[[], None] | None:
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

    return schedule


def read_from_loop(
    source: AsyncIterable[Any], loop: asyncio.AbstractEventLoop, closed: Event
) -> Iterator[Any]:
    """The parts of an asynchronous source, for the thread of a call."""

    async def read() -> Any:
        return await parts.__anext__()

    claim(source)
    if getattr(source, "ag_frame", True) is None:
        warn("the iterator is at its end, so an empty file is stored; give each write a new source")
    parts = source.__aiter__()
    while True:
        reading = asyncio.run_coroutine_threadsafe(read(), loop)
        try:
            with on_cancel(reading.cancel), closed.calling(reading.cancel):
                part = reading.result()
        except StopAsyncIteration:
            return
        except CancelledError:
            raise (
                ClosedError("the client is closed") if closed.is_set() else asyncio.CancelledError()
            ) from None
        yield part
