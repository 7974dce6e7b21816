"""A lease that renews itself."""

from __future__ import annotations

import contextlib
import functools
import math
import os
import threading
import time
from collections.abc import Callable
from typing import TypeVar

from ._cancel import Event, run_until
from ._entries import ttl_ms
from ._errors import ClosedError, DeadlineError, Error, NotFoundError, RefusedError
from ._keeper import Keeper, Renewal
from ._runtime import log, start_thread
from ._workers import delay_exit

#: How long a caller waits for the clean-up after Ctrl-C or a failed wait.
BRIEF_SECONDS = 0.25
#: How long a revocation that has outlasted its block may keep the program from ending.
_LINGER_SECONDS = 30

Self = TypeVar("Self", bound="Renewed")


class Prompt(functools.partial[object]):
    """An ``on_lost`` that returns at once, and therefore needs no thread."""


class Renewed:
    """A lease or a lock. The client's keeper renews it until it is released or lost."""

    def __init__(
        self, keeper: Keeper, ttl: float, timeout: float | None, on_lost: Callable[[], object] | None
    ) -> None:
        self._keeper, self._connection, self._ttl, self._pid = keeper, keeper.connection, ttl, os.getpid()
        self._on_lost = on_lost
        self._ended = Event()
        self._once = threading.Lock()
        # The first answer may have been delayed by an election, and a late one does not prove anything.
        for _ in range(2):
            sent_at = time.monotonic()
            self._id = str(self._connection.write("/leases/grant", {"ttl_ms": ttl_ms(ttl)}, timeout)["id"])
            self._renewal = Renewal(self._id, ttl, sent_at)
            if self._renewal.seconds_left > 0:
                break
        else:
            raise DeadlineError(f"the cluster answers too slowly for a time to live of {ttl} s")
        try:
            keeper.add(self._renewal, self._lose)
        except BaseException:
            self._revoke_quietly()
            raise

    @property
    def is_held(self) -> bool:
        """If renewals fail, this turns false a fifth of the time to live before the servers can expire it."""
        if self._renewal.seconds_left <= 0:
            if name := self._lose():
                log.warning("%s is lost: %s", name, self._renewal.lateness)
            return False
        return not self._ended.is_set()

    def wait_lost(self, timeout: float | None = None) -> bool:
        """Waits until it is lost or released, or the client is closed. Returns False after the timeout."""
        return self._ended.wait(self._limit_of_wait(timeout)) or not self.is_held

    def __enter__(self: Self) -> Self:
        if not self.is_held:
            raise RefusedError("this lock or lease has ended, and cannot be used again; get a new one")
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        # What is lost is left to expire.
        if not self.is_held:
            return
        if kind is KeyboardInterrupt:
            self._revoke_quietly()
        else:
            revoked = self._revoke_in_background()
            run_until(None, revoked.wait, self._exit_seconds)
            self._linger(revoked)

    def _linger(self, revoked: Event) -> None:
        """A short timeout limits the wait of a block, and must not leave a lock held for its time to live."""
        if not revoked.is_set():
            delay_exit(revoked, min(self._ttl, _LINGER_SECONDS) - self._exit_seconds)

    @property
    def _exit_seconds(self) -> float:
        """How long the end of a block waits for the revocation."""
        return min(self._ttl, self._connection.seconds_of(None))

    @property
    def _is_inherited(self) -> bool:
        """A forked process must neither renew nor release what its parent holds, nor report its loss."""
        return self._pid != os.getpid()

    def _limit_of_wait(self, timeout: float | None) -> float | None:
        if not self._is_inherited:
            return timeout
        # No thread of this process would end the wait.
        return min(math.inf if timeout is None else timeout, max(0, self._renewal.seconds_left) + 0.001)

    def _describe(self) -> str:
        return f"the lease {self._id}"

    def _revoke_quietly(self) -> None:
        run_until(None, self._revoke_in_background().wait, BRIEF_SECONDS)

    def _revoke_in_background(self) -> Event:
        """Tries for as long as the lease can exist, and then sets the event."""
        done, end = Event(), time.monotonic() + self._ttl

        def revoke() -> None:
            with contextlib.ExitStack() as finish, contextlib.suppress(Error):
                finish.callback(done.set)
                try:
                    self._revoke(end - time.monotonic())
                except ClosedError:
                    # The key of a waiter would otherwise block the queue for its whole time to live.
                    with self._connection.reopened() as connection:
                        connection.write("/leases/revoke", {"id": self._id}, end - time.monotonic())

        if self._is_inherited:
            done.set()
            return done
        try:
            # The keeper has a thread in reserve only until its last lease ends.
            self._keeper.cleaners.submit(revoke)
        finally:
            self._end()
        return done

    def _revoke(self, timeout: float | None) -> bool:
        if self._is_inherited:
            return False
        self._end()
        try:
            self._connection.write("/leases/revoke", {"id": self._id}, timeout)
        except NotFoundError:
            return False
        return True

    def _end(self) -> bool:
        """Returns True only the first time."""
        is_first = self._once.acquire(blocking=False)
        self._keeper.remove(self._renewal)
        self._ended.set()
        return is_first

    def _lose(self) -> str | None:
        if self._is_inherited or not self._end():
            return None
        if isinstance(self._on_lost, Prompt):
            self._on_lost()
        elif self._on_lost is not None:
            try:
                start_thread("on_lost", self._on_lost)
            except RuntimeError:
                self._keeper.cleaners.submit(self._on_lost)
        return self._describe()


class Lease(Renewed):
    """The keys of a lease are deleted together when the lease expires, or when ``with`` revokes it."""

    @property
    def id(self) -> str:
        return self._id

    def revoke(self, *, timeout: float | None = None) -> bool:
        """Deletes the lease with its keys. Returns False if it had already expired or been revoked."""
        return self._revoke(timeout)
