"""Renews all locks and leases of a client together, with a number of threads that does not grow with them."""

from __future__ import annotations

import math
import os
import sys
import threading
import time
import weakref
from collections.abc import Callable
from typing import Optional

from ._connection import PATIENCE, Connection
from ._driver import run
from ._entries import Json
from ._errors import ClosedError, RefusedError
from ._gate import Gate
from ._runtime import log, start, start_thread
from ._workers import IDLE_SECONDS, Workers

#: A holder gives up after this share of the time to live, which leaves it the rest to stop its work.
_USABLE_SHARE = 4 / 5
_RENEWAL_SHARE = 1 / 6
_LEASES_PER_CALL = 1_000
_LOCKS_PER_READ = 100
#: How many waiters of one client for one name are in the servers' queue. Each takes a lease and a socket.
_QUEUED_MAX = 32
_REMOVED = "it has expired, or another client has removed it"

#: Ends a lease as lost. Returns its name for the log, or None if it had ended before.
Lose = Callable[[], Optional[str]]


class Renewal:
    """The schedule of a lease. It counts from the sending of a request, and the servers count from later."""

    def __init__(self, lease_id: str, ttl: float, sent_at: float) -> None:
        self.id, self.ttl, self.sent_at = lease_id, ttl, sent_at
        self.tried_at, self.due_at = sent_at, sent_at + ttl * _RENEWAL_SHARE
        #: The conditions on the keys of a held lock.
        self.fence: list[Json] = []

    @property
    def seconds_left(self) -> float:
        return self.sent_at + self.ttl * _USABLE_SHARE - time.monotonic()

    @property
    def lateness(self) -> str:
        return f"it could not be renewed within its time to live of {self.ttl} s"


class Keeper:
    """Has threads only while it has leases. Its timer makes no call, so no call can delay an expiry."""

    def __init__(self, connection: Connection) -> None:
        self.connection, self._pid = connection, os.getpid()
        #: Revokes leases, and reads the keys of locks.
        self.cleaners = Workers("clean-up", finishes_at_exit=True)
        self._renewers = Workers("renewal")
        # Ctrl-C can interrupt the ``with`` of a Condition so that it stays locked, but not that of a lock.
        self._guard = threading.RLock()
        self._changed = threading.Condition(self._guard)
        self._held: dict[Renewal, Lose] = {}
        self._unchecked: dict[Renewal, None] = {}
        self._queues: weakref.WeakValueDictionary[str, Gate] = weakref.WeakValueDictionary()
        self._timer: threading.Thread | None = None
        self._wakes_at = math.inf
        self._is_round_waiting = self._is_checking = self._is_closed = False

    def queue_for(self, name: str) -> Gate:
        with self._guard:
            return self._queues.setdefault(name, Gate(_QUEUED_MAX, is_ordered=True))

    def add(self, renewal: Renewal, lose: Lose) -> None:
        """Starts all threads that the renewals and the revocation need, or else raises RuntimeError."""
        with self._guard:
            if self._is_closed:
                raise ClosedError("the client is closed")
            try:
                if self._timer is None:
                    self._reserve(True)
                    self._timer = start_thread("timer", self._keep_time)
            finally:
                if self._timer is None:
                    self._reserve(False)
            self._held[renewal] = lose
            if renewal.due_at < self._wakes_at:
                self._changed.notify_all()

    def remove(self, renewal: Renewal) -> None:
        # A daemon thread may have stopped for good while it had the lock.
        if sys.is_finalizing():
            return
        with self._guard:
            self._held.pop(renewal, None)
            self._unchecked.pop(renewal, None)
            if not self._held:
                self._changed.notify_all()

    def close(self) -> None:
        with self._guard:
            self._is_closed = True
        for lose in self._held.copy().values():
            lose()

    def _reserve(self, has_reserve: bool) -> None:
        for workers in (self._renewers, self.cleaners):
            workers.reserve(has_reserve)

    def _keep_time(self) -> None:
        # The threads of gevent survive a fork.
        while self._pid == os.getpid() and self._wait_for_work():
            if expired := [each for each in self._held.copy() if each.seconds_left <= 0]:
                # A handler of the log may be slow.
                start("expiry", _report_losses, self._take(expired))

    def _wait_for_work(self) -> bool:
        """Starts a round of renewals if one is due. Returns False when the timer is no longer needed."""
        with self._guard:
            if self._timer is not threading.current_thread():
                return False
            if not self._held:
                self._wakes_at = math.inf
                self._changed.wait(IDLE_SECONDS)
                if not self._held:
                    self._timer = None
                    self._reserve(False)
                    return False
            now, held = time.monotonic(), self._held.copy()
            due_at = min((each.due_at for each in held), default=now)
            if due_at <= now and not self._is_round_waiting:
                self._is_round_waiting = True
                self._renewers.submit(self._renew)
            expires_at = now + min((each.seconds_left for each in held), default=0)
            self._wakes_at = expires_at if self._is_round_waiting else min(due_at, expires_at)
            self._changed.wait(max(0, self._wakes_at - now))
            return True

    def _begin_round(self, now: float) -> list[Renewal]:
        """A lease that is halfway to its renewal joins, so that leases of all ages share their calls."""
        with self._guard:
            due = [each for each in self._held.copy() if each.tried_at + each.due_at <= 2 * now]
            due = sorted(due, key=lambda each: each.due_at)[:_LEASES_PER_CALL]
            for each in due:
                # Without an answer, rounds follow ever faster, so that one is sent after an outage.
                each.tried_at, each.due_at = now, now + max(each.seconds_left / 2, each.ttl / 100)
            self._is_round_waiting = False
            self._changed.notify_all()
            return due

    def _renew(self) -> None:
        sent_at = time.monotonic()
        if not (due := self._begin_round(sent_at)):
            return
        members, timeout = {"ids": [each.id for each in due]}, max(each.seconds_left for each in due)
        try:
            answer = run(self.connection.call("/leases/renew-many", members, timeout, _patience(due)))
            ended = set(answer["ended"])
        except Exception as error:
            self._retry([each for each in due if each in self._held and each.sent_at < sent_at], error)
            return
        with self._guard:
            for each in due:
                is_renewed = each.id not in ended and each.seconds_left > 0 and each.sent_at < sent_at
                if is_renewed and each in self._held:
                    each.sent_at = each.tried_at = sent_at
                    each.due_at = sent_at + each.ttl * _RENEWAL_SHARE
                    if each.fence:
                        self._unchecked[each] = None
            self._changed.notify_all()
            begins_check = bool(self._unchecked) and not self._is_checking
            self._is_checking |= begins_check
        if begins_check:
            self.cleaners.submit(self._check_locks)
        _report_losses(self._take([each for each in due if each.id in ended]), _REMOVED)

    def _retry(self, failed: list[Renewal], error: Exception) -> None:
        """A refusal may be temporary, as while tokens are rotated."""
        with self._guard:
            for each in failed:
                each.due_at = min(each.due_at, time.monotonic() + each.ttl / 10)
            self._changed.notify_all()
        if failed:
            others = f" and {len(failed) - 1} others" if len(failed) > 1 else ""
            log.warning("the lease %s%s could not be renewed: %s", failed[0].id, others, error)

    def _check_locks(self) -> None:
        """A read that fails leaves the locks held, and is repeated after their next renewal."""
        while self._pid == os.getpid():
            with self._guard:
                locks = list(self._unchecked)[:_LOCKS_PER_READ]
                for each in locks:
                    self._unchecked.pop(each, None)
                if not locks:
                    self._is_checking = False
                    return
            try:
                self._read_keys(locks)
            except Exception as error:
                log.info("the keys of %d locks could not be read: %s", len(locks), error)

    def _read_keys(self, locks: list[Renewal]) -> None:
        steps = [(each, step) for each in locks for step in each.fence]
        query, timeout = {"keys": [step["key"] for _, step in steps]}, min(each.ttl for each in locks)
        try:
            keys = run(self.connection.call("/records", query, timeout, _patience(locks)))["keys"]
        except RefusedError:
            # The values of the locks may be too large for one answer.
            if len(locks) == 1:
                raise
            for half in (locks[::2], locks[1::2]):
                self._read_keys(half)
            return
        changed = [each for (each, step), key in zip(steps, keys) if key["revision"] != step["ifRevision"]]
        _report_losses(self._take(changed), _REMOVED)

    def _take(self, renewals: list[Renewal]) -> dict[Renewal, Lose]:
        with self._guard:
            return {each: lose for each in renewals if (lose := self._held.pop(each, None))}


def _report_losses(lost: dict[Renewal, Lose], reason: str | None = None) -> None:
    """Ends all leases before it logs the first. Without a reason, they have expired."""
    for renewal, name in [(renewal, lose()) for renewal, lose in lost.items()]:
        if name is not None:
            log.warning("%s is lost: %s", name, reason or renewal.lateness)


def _patience(renewals: list[Renewal]) -> float:
    return min(PATIENCE, min(each.ttl for each in renewals) / 5)


class Keepers:
    """Gives each process a keeper of its own, whether it was forked or has unpickled the client."""

    def __init__(self, connection: Connection) -> None:
        self._connection = connection
        self._by_process: dict[int, Keeper] = {}

    def __reduce__(self) -> tuple[object, ...]:
        return Keepers, (self._connection,)

    def current(self) -> Keeper:
        pid = os.getpid()
        return self._by_process.get(pid) or self._by_process.setdefault(pid, Keeper(self._connection))
