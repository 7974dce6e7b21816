"""The driver for asyncio, and what else the package needs of an event loop."""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import functools
import inspect
import math
import os
import socket
import sys
import threading
from collections.abc import Callable, Coroutine, Generator, Sequence
from concurrent.futures import Future
from typing import TYPE_CHECKING, Any, Generic, TypeVar

from ._driver import Call, Callback, Driver, Event, Timer, coroutine_of, driver, run
from ._gate import Gate, Turn
from ._lease import Prompt
from ._runtime import log
from ._workers import Workers

if TYPE_CHECKING:
    from typing_extensions import Concatenate, ParamSpec

    P = ParamSpec("P")

T = TypeVar("T")
Resource = TypeVar("Resource", bound="contextlib.AbstractAsyncContextManager[Any]")

#: An event loop keeps only weak references to its tasks.
_tasks: set[object] = set()


class _LoopDriver(Driver):
    """Suspends the calling task, and runs concurrent work in further tasks."""

    async def wait_for_socket(self, sock: socket.socket, is_write: bool, seconds: float) -> bool:
        loop, descriptor = asyncio.get_running_loop(), sock.fileno()
        ready = loop.create_future()
        try:
            (loop.add_writer if is_write else loop.add_reader)(descriptor, _settle, ready, True)
        except NotImplementedError:
            # The default loop of Windows cannot watch a socket.
            return await self.call(lambda: run(Driver.wait_for_socket(self, sock, is_write, seconds)))
        timer = loop.call_later(seconds, _settle, ready, False)
        try:
            return bool(await ready)
        finally:
            timer.cancel()
            (loop.remove_writer if is_write else loop.remove_reader)(descriptor)

    async def wait_for_either(
        self, one: Event, other: Event, seconds: float, abandon: Callback | None
    ) -> None:
        loop = asyncio.get_running_loop()
        woken = loop.create_future()

        def wake() -> None:
            try:
                loop.call_soon_threadsafe(_settle, woken, True)
            except RuntimeError:
                if abandon:
                    abandon()

        timer = None if seconds == math.inf else loop.call_later(seconds, _settle, woken, False)
        try:
            with one.calling(wake), contextlib.nullcontext() if other is one else other.calling(wake):
                await woken
        finally:
            if timer:
                timer.cancel()

    async def call(self, function: Callable[[], T]) -> T:
        return await Job(_helpers_of(os.getpid()), contextvars.copy_context(), function).result()

    def start(self, name: str, work: Callable[[], Call[None]], is_optional: bool = False) -> None:
        _keep(asyncio.create_task(work(), name=f"surfstore {name}"))

    async def gather(self, action: Callable[[Any], Call[T]], items: Sequence[Any]) -> list[T | BaseException]:
        return await asyncio.gather(*map(action, items), return_exceptions=True)

    def timer(self) -> Timer:
        return functools.partial(_call_later, asyncio.get_running_loop())


_LOOP = _LoopDriver()


def use_loop() -> None:
    """Selects the driver for asyncio in this task. A blocking call selects its own while it runs."""
    driver.set(_LOOP)


def _settle(future: asyncio.Future[bool], result: bool) -> None:
    if not future.done():
        future.set_result(result)


def _keep(task: asyncio.Task[None]) -> None:
    _tasks.add(task)
    task.add_done_callback(_tasks.discard)


@functools.lru_cache(maxsize=1)
def _helpers_of(_process: int) -> Workers:
    """The program may have filled the loop's executor, whose threads would also delay the exit."""
    return Workers("helper", threads_max=sys.maxsize)


class Job(Generic[T]):
    """Blocking work in a thread. It continues if the task that waits for it is canceled."""

    def __init__(self, workers: Workers, context: contextvars.Context, work: Callable[[], T]) -> None:
        self.ended = Event()
        self._outcome: Future[T] = Future()
        workers.submit(lambda: self._run(context, work))

    def _run(self, context: contextvars.Context, work: Callable[[], T]) -> None:
        try:
            self._outcome.set_result(context.run(work))
        except BaseException as error:
            self._outcome.set_exception(error)
        self.ended.set()

    async def result(self) -> T:
        await self.ended.wait()
        return self._outcome.result()


def _call_later(loop: asyncio.AbstractEventLoop, seconds: float, callback: Callable[[], object]) -> None:
    """Works from any thread. The timer does not keep the context variables of the task alive."""
    with contextlib.suppress(RuntimeError):
        # A stopped loop would only collect the callbacks.
        if loop.is_running():
            loop.call_soon_threadsafe(loop.call_later, seconds, callback, context=contextvars.Context())


class Calls(threading.local):
    """Limits a client's calls on each event loop, because each takes a socket and a session."""

    _loop: asyncio.AbstractEventLoop | None = None

    def __init__(self, size: int = 64) -> None:
        self._size = size

    def __reduce__(self) -> tuple[object, ...]:
        return Calls, (self._size,)

    def turn(self) -> Turn:
        if self._loop is not asyncio.get_running_loop():
            self._loop, self._gate = asyncio.get_running_loop(), Gate(self._size)
        return Turn(self._gate)

    async def run(self, work: Callable[..., Call[T]], /, *args: object, **options: object) -> T:
        use_loop()
        with self.turn() as turn:
            if not turn.admitted.is_set():
                await turn.wait()
            return await work(*args, **options)


def awaitable(
    method: Callable[Concatenate[Any, P], T],
) -> Callable[Concatenate[Any, P], Coroutine[Any, Any, T]]:
    """Makes a method for a class that has the blocking object in ``_plain``, and its limit in ``_calls``."""
    coroutine = coroutine_of(method)

    @functools.wraps(method)
    async def call(self: Any, /, *args: P.args, **options: P.kwargs) -> T:
        result: T = await self._calls.run(coroutine, self._plain, *args, **options)
        return result

    return call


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
        try:
            if inspect.isawaitable(result := callback()):
                await result
        except Exception:
            log.exception("on_lost has failed")

    def schedule() -> None:
        with contextlib.suppress(RuntimeError):
            loop.call_soon_threadsafe(lambda: _keep(loop.create_task(call())))

    return Prompt(schedule)
