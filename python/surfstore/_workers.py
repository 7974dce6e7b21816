"""A pool of daemon threads that keeps working when the process can start no further thread."""

from __future__ import annotations

import atexit
import os
import sys
import threading
import time
import weakref
from collections import deque
from collections.abc import Callable

from ._driver import Event, run
from ._runtime import ignoring, log, start_thread

#: An idle thread stays for this long, because the next job of a busy program follows at once.
IDLE_SECONDS = 0.05
#: At the end of the program, how long the jobs that are left may make no progress.
_EXIT_SECONDS = 0.5


class Workers:
    def __init__(self, name: str, threads_max: int = 16, finishes_at_exit: bool = False) -> None:
        self._name, self._threads_max, self._pid = name, threads_max, os.getpid()
        # Ctrl-C can interrupt the ``with`` of a Condition so that it stays locked, but not that of a lock.
        self._guard = threading.RLock()
        self._changed = threading.Condition(self._guard)
        self._jobs: deque[Callable[[], object]] = deque()
        self._threads: set[threading.Thread] = set()
        self._busy = 0
        self._has_reserve = False
        if finishes_at_exit:
            _finishing.add(self)

    def reserve(self, has_reserve: bool) -> None:
        """With a reserve, the last thread stays. Raises RuntimeError if that thread cannot start."""
        with self._guard:
            if has_reserve and not self._threads:
                self._threads.add(start_thread(self._name, self._work))
            self._has_reserve = has_reserve
            self._changed.notify_all()

    def submit(self, job: Callable[[], object]) -> None:
        """If the pool has no thread and can start none, the caller's thread does the job."""
        # At the end of the interpreter, daemon threads no longer run.
        if sys.is_finalizing() or not self._enqueue(job):
            job()

    def _enqueue(self, job: Callable[[], object]) -> bool:
        with self._guard:
            if len(self._threads) < min(self._threads_max, self._busy + len(self._jobs) + 1):
                with ignoring(RuntimeError):
                    self._threads.add(start_thread(self._name, self._work))
            if self._threads:
                self._jobs.append(job)
                self._changed.notify_all()
            return bool(self._threads)

    def _work(self) -> None:
        while self._run_next():
            pass

    def _run_next(self) -> bool:
        with self._guard:
            self._changed.wait_for(lambda: self._jobs, IDLE_SECONDS)
            while not self._jobs and self._has_reserve and self._threads == {threading.current_thread()}:
                self._changed.wait()
            # The threads of gevent survive a fork.
            if not self._jobs or self._pid != os.getpid():
                self._threads.discard(threading.current_thread())
                return False
            job = self._jobs.popleft()
            self._busy += 1
        try:
            job()
        except BaseException:
            log.exception("a background job has failed")
        with self._guard:
            self._busy -= 1
            self._changed.notify_all()
        return True

    def _finish(self) -> None:
        if self._pid == os.getpid():
            with self._guard:
                # Jobs that are added meanwhile do not prolong the wait.
                for _ in range(len(self._jobs) + self._busy):
                    if not (self._jobs or self._busy) or not self._changed.wait(_EXIT_SECONDS):
                        return


_finishing: weakref.WeakSet[Workers] = weakref.WeakSet()


@atexit.register
def _finish_all() -> None:
    for workers in list(_finishing):
        workers._finish()


#: For each process, the events that its end waits for, each with the time at which it gives up.
_awaited: dict[int, deque[tuple[Event, float]]] = {}
_awaited_guard = threading.RLock()


def delay_exit(event: Event, seconds: float) -> None:
    """Uses one thread that is no daemon, because a child of multiprocessing skips the functions of atexit."""
    pid = os.getpid()

    def wait() -> None:
        while True:
            with _awaited_guard:
                if not _awaited[pid]:
                    del _awaited[pid]
                    return
                each, end = _awaited[pid].popleft()
            run(each.wait(end - time.monotonic()))

    with _awaited_guard, ignoring(RuntimeError):
        if pid not in _awaited:
            threading.Thread(target=wait, name="surfstore exit", daemon=False).start()
        _awaited.setdefault(pid, deque()).append((event, time.monotonic() + seconds))
