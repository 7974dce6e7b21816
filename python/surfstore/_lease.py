"""A lease that renews itself."""

from __future__ import annotations

import contextlib
import math
import os
import threading
import time
from collections.abc import Callable
from typing import TypeVar

from ._cancel import Event, run_until
from ._connection import PATIENCE, Connection
from ._entries import ttl_ms
from ._errors import ClosedError, DeadlineError, Error, NotFoundError, RefusedError
from ._runtime import log, start

#: A holder gives up after this share of the time to live, which leaves it the rest to stop its work.
_USABLE_SHARE = 4 / 5
_RENEWAL_SHARE = 1 / 6
#: How long a caller waits for the clean-up after Ctrl-C or a failed wait.
_BRIEF_SECONDS = 0.25

Self = TypeVar("Self", bound="Renewed")


class Renewed:
    """A lease or a lock. A background thread renews it until it is released or lost."""

    def __init__(self, connection: Connection, ttl: float, timeout: float | None) -> None:
        self._connection, self._ttl, self._pid = connection, ttl, os.getpid()
        self._on_lost: Callable[[], object] | None = None
        self._ended = Event()
        self._once = threading.Lock()
        # The first answer may have been delayed by an election, and a late one does not prove anything.
        for _ in range(2):
            self._sent_at = time.monotonic()
            self._id = str(connection.write("/leases/grant", {"ttl_ms": ttl_ms(ttl)}, timeout)["id"])
            if self._seconds_left() > 0:
                break
        else:
            raise DeadlineError(f"the cluster answers too slowly for a time to live of {ttl} s")
        connection.on_close.add(self._lose)
        for work in (self._keep_alive, self._watch_expiry):
            threading.Thread(
                target=run_until, args=(None, work), name="surfstore renewal", daemon=True
            ).start()

    @property
    def is_held(self) -> bool:
        """If renewals fail, this turns false a fifth of the time to live before the servers can expire it."""
        if self._seconds_left() <= 0:
            self._lose(f"it could not be renewed within its time to live of {self._ttl} s")
            return False
        return not self._ended.is_set()

    def wait_lost(self, timeout: float | None = None) -> bool:
        """Waits until it is lost or released, or the client is closed. Returns False after the timeout."""
        if self._is_inherited:
            # No thread of this process would end the wait.
            timeout = min(math.inf if timeout is None else timeout, max(0, self._seconds_left()) + 0.001)
        return self._ended.wait(timeout) or not self.is_held

    def __enter__(self: Self) -> Self:
        if not self.is_held:
            raise RefusedError("this lock or lease has ended, and cannot be used again; get a new one")
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        # What is lost is left to expire.
        if self.is_held:
            self._revoke_quietly(_BRIEF_SECONDS if kind is KeyboardInterrupt else None)

    @property
    def _is_inherited(self) -> bool:
        """A forked process must neither renew nor release what its parent holds, nor report its loss."""
        return self._pid != os.getpid()

    def _describe(self) -> str:
        return f"the lease {self._id}"

    def _revoke_quietly(self, wait: float | None = _BRIEF_SECONDS) -> None:
        """The revocation goes on after the wait, for as long as the lease can exist."""

        def revoke() -> None:
            with contextlib.suppress(Error):
                try:
                    self._revoke(self._ttl)
                except ClosedError:
                    # The key of a waiter would otherwise block the queue for its whole time to live.
                    with self._connection.reopened() as connection:
                        connection.write("/leases/revoke", {"id": self._id}, PATIENCE)

        if not self._is_inherited:
            self._end()
            start("revocation", revoke)(wait)

    def _revoke(self, timeout: float | None) -> bool:
        if self._is_inherited:
            return False
        self._end()
        try:
            self._connection.write("/leases/revoke", {"id": self._id}, timeout)
        except NotFoundError:
            return False
        return True

    def _renew(self, timeout: float, patience: float) -> bool:
        """Returns False if it is lost."""
        return not self._connection.call("/leases/renew-many", {"ids": [self._id]}, timeout, patience)[
            "ended"
        ]

    def _keep_alive(self) -> None:
        """The servers count from when they apply a renewal, which is never before it was sent."""
        pause = self._sent_at + self._ttl * _RENEWAL_SHARE - time.monotonic()
        while not self._ended.wait(max(0, min(pause, self._seconds_left()))) and self.is_held:
            # The threads of gevent survive a fork.
            if self._is_inherited:
                return
            sent_at = time.monotonic()
            try:
                if not self._renew(self._seconds_left(), min(PATIENCE, self._ttl / 5)) or not self.is_held:
                    break
                self._sent_at, pause = sent_at, sent_at + self._ttl * _RENEWAL_SHARE - time.monotonic()
            except Exception as error:
                if not self._ended.is_set():
                    log.warning("%s was not renewed: %s", self._describe(), error)
                # A refusal may be temporary, as while tokens are rotated.
                pause = self._ttl / 10
        self._lose("it has expired, or another client has removed it")

    def _watch_expiry(self) -> None:
        """A renewal can block beyond its timeout, as in a lookup of a name or in the token's function."""
        while self.is_held:
            self._ended.wait(max(0, self._seconds_left()))

    def _seconds_left(self) -> float:
        return self._sent_at + self._ttl * _USABLE_SHARE - time.monotonic()

    def _end(self) -> bool:
        """Returns True only the first time."""
        is_first = self._once.acquire(blocking=False)
        self._ended.set()
        self._connection.on_close.discard(self._lose)
        return is_first

    def _lose(self, reason: str | None = None) -> None:
        """Without a reason, the program has closed the client."""
        if self._is_inherited or not self._end():
            return
        if self._on_lost is not None:
            start("on_lost", self._on_lost)
        if reason is not None:
            log.warning("%s is lost: %s", self._describe(), reason)


class Lease(Renewed):
    """The keys of a lease are deleted together when the lease expires, or when ``with`` revokes it."""

    def __init__(
        self, connection: Connection, ttl: float, timeout: float | None, on_lost: Callable[[], object] | None
    ) -> None:
        super().__init__(connection, ttl, timeout)
        self._on_lost = on_lost

    @property
    def id(self) -> str:
        return self._id

    def revoke(self, *, timeout: float | None = None) -> bool:
        """Deletes the lease with its keys. Returns False if it had already expired or been revoked."""
        return self._revoke(timeout)
