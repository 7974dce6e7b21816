"""A pool of daemon threads that keeps working when the process can start no further thread."""

from __future__ import annotations

import os
import threading
from collections import deque
from collections.abc import Callable

from ._cancel import run_until
from ._runtime import ignoring, log, start_thread

_THREADS_MAX = 16
#: An idle thread stays for this long, because the next job of a busy program follows at once.
IDLE_SECONDS = 0.05


class Workers:
    def __init__(self, name: str) -> None:
        self._name, self._pid = name, os.getpid()
        self._changed = threading.Condition()
        self._jobs: deque[Callable[[], object]] = deque()
        self._threads: set[threading.Thread] = set()
        self._busy = 0
        self._has_reserve = False

    def reserve(self, has_reserve: bool) -> None:
        """With a reserve, the last thread stays. Raises RuntimeError if that thread cannot start."""
        with self._changed:
            if has_reserve and not self._threads:
                self._threads.add(start_thread(self._name, self._work))
            self._has_reserve = has_reserve
            self._changed.notify_all()

    def submit(self, job: Callable[[], object]) -> None:
        """If the pool has no thread and can start none, the caller's thread does the job."""
        with self._changed:
            if len(self._threads) < min(_THREADS_MAX, self._busy + len(self._jobs) + 1):
                with ignoring(RuntimeError):
                    self._threads.add(start_thread(self._name, self._work))
            if self._threads:
                self._jobs.append(job)
                self._changed.notify()
                return
        run_until(None, job)

    def _work(self) -> None:
        while self._run_next():
            pass

    def _run_next(self) -> bool:
        with self._changed:
            if not self._jobs:
                self._changed.wait(IDLE_SECONDS)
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
        with self._changed:
            self._busy -= 1
        return True
