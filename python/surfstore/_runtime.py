"""How the package uses the log, the warnings, the signals and the threads of the program."""

from __future__ import annotations

import contextlib
import inspect
import logging
import signal
import threading
import traceback
import warnings
from collections.abc import Callable, Iterator

#: It has no NullHandler, so that a program that configures no logging still shows why it waits.
log = logging.getLogger("surfstore")


def warn(message: str) -> None:
    """Attributes the warning to the line of the program that has called the package."""
    frame, level = inspect.currentframe(), 1
    while frame is not None and frame.f_globals.get("__package__") in (__package__, "json"):
        frame, level = frame.f_back, level + 1
    warnings.warn(message, stacklevel=level)


def raise_if_from_signal(error: BaseException) -> None:
    """A signal handler's TimeoutError has the same class as a socket's, so only the traceback can tell."""
    handlers = [getattr(signal.getsignal(number), "__code__", None) for number in range(1, signal.NSIG)]
    frames = [frame for frame, _ in traceback.walk_tb(error.__traceback__)]
    for caller, frame in zip(frames, frames[1:]):
        # A handler that is wrapped, or no longer installed, still has the interrupted frame as an argument.
        names, rest, _, values = inspect.getargvalues(frame)
        arguments = [*map(values.get, names), *(values.get(rest or "") or ())]
        if frame.f_code in handlers or any(each is caller for each in arguments):
            raise error


@contextlib.contextmanager
def ignoring(*kinds: type[Exception]) -> Iterator[None]:
    """Like ``contextlib.suppress``, except for what a signal handler raises."""
    try:
        yield
    except kinds as error:
        raise_if_from_signal(error)


def start_thread(name: str, work: Callable[..., object], *args: object) -> threading.Thread:
    """Runs work in a daemon thread. Raises RuntimeError if no thread can start."""
    thread = threading.Thread(target=work, args=args, name=f"surfstore {name}", daemon=True)
    thread.start()
    return thread


def start(name: str, work: Callable[..., object], *args: object) -> Callable[[float | None], None]:
    """Runs finite work in a thread if possible, and else at once. Returns the function that waits for it."""
    # Python 3.12 starts no thread in a function of atexit.
    with ignoring(RuntimeError):
        return start_thread(name, work, *args).join
    work(*args)
    return lambda _timeout: None
