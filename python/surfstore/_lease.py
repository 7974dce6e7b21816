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

from ._connection import Connection
from ._driver import Event, blocking, run
from ._entries import ttl_ms
from ._errors import ClosedError, DeadlineError, Error, NotFoundError, RefusedError
from ._gate import Turn
from ._keeper import Keeper, Renewal
from ._runtime import log, raise_if_from_signal, start_thread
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

    def __init__(self, keeper: Keeper, ttl: float, on_lost: Callable[[], object] | None) -> None:
        self._keeper, self._connection, self._ttl, self._pid = keeper, keeper.connection, ttl, os.getpid()
        self._on_lost = on_lost
        self._ended = Event()
        self._once = threading.Lock()
        #: Marks the end of the latest revocation in the background.
        self._revoked = Event()

    async def _grant(self: Self, timeout: float | None) -> Self:
        # The first answer may have been delayed by an election, and a late one does not prove anything.
        for _ in range(2):
            sent_at = time.monotonic()
            granted = await self._connection.write("/leases/grant", {"ttl_ms": ttl_ms(self._ttl)}, timeout)
            self._id = str(granted["id"])
            self._renewal = Renewal(self._id, self._ttl, sent_at)
            if self._renewal.seconds_left > 0:
                break
        else:
            raise DeadlineError(f"the cluster answers too slowly for a time to live of {self._ttl} s")
        try:
            self._keeper.add(self._renewal, self._lose)
        except BaseException:
            await self._abandon()
            raise
        return self

    @property
    def is_held(self) -> bool:
        """If renewals fail, this turns false a fifth of the time to live before the servers can expire it."""
        if self._renewal.seconds_left <= 0:
            if name := self._lose():
                log.warning("%s is lost: %s", name, self._renewal.lateness)
            return False
        return not self._ended.is_set()

    @blocking
    async def wait_lost(self, timeout: float | None = None) -> bool:
        """Waits until it is lost or released, or the client is closed. Returns False after the timeout."""
        return await self._ended.wait(self._limit_of_wait(timeout)) or not self.is_held

    def __enter__(self: Self) -> Self:
        if not self.is_held:
            raise RefusedError("this lock or lease has ended, and cannot be used again; get a new one")
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        run(self._leave(is_interrupted=kind is KeyboardInterrupt))

    async def _leave(self, is_interrupted: bool, turn: Turn | None = None) -> None:
        """Ends a ``with`` block. An interrupted program does not wait through an outage."""
        # What is lost is left to expire.
        if not self.is_held:
            return
        if is_interrupted:
            await self._abandon()
            return
        began, seconds = time.monotonic(), min(self._ttl, self._connection.seconds_of(None))
        try:
            self._end()
            await self._revoke(seconds, turn)
        except Exception as error:
            raise_if_from_signal(error)
            # A short timeout limits the wait of a block, and must not leave a lock held for its time to live.
            if not await self._revoked.wait(began + seconds - time.monotonic()):
                delay_exit(self._revoked, began + min(self._ttl, _LINGER_SECONDS) - time.monotonic())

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

    async def _revoke(self, timeout: float | None, turn: Turn | None) -> int | None:
        """Returns the number of deleted keys, or None if the lease had ended.

        If the call fails or is interrupted, the revocation continues in the background.
        """
        if self._is_inherited:
            return None
        try:
            with turn or contextlib.nullcontext():
                if turn:
                    timeout = await turn.wait_while_moving(self._connection.seconds_of(timeout))
                self._end()
                deleted = await self._send_release(timeout)
                if turn:
                    turn.arrive()
                return deleted
        except (Exception, GeneratorExit) as error:
            self._revoke_in_background()
            if isinstance(error, DeadlineError):
                error.may_have_applied = True
            raise
        except BaseException:
            await self._abandon()
            raise

    async def _abandon(self) -> None:
        """Leaves the revocation to the keeper, so that neither Ctrl-C nor a canceled task can stop it."""
        await self._revoke_in_background().wait(BRIEF_SECONDS)

    def _revoke_in_background(self) -> Event:
        """Tries for as long as the lease can exist, and then sets the event."""
        done = self._revoked = Event()
        end = time.monotonic() + self._ttl

        def revoke() -> None:
            with contextlib.ExitStack() as finish, contextlib.suppress(Error):
                finish.callback(done.set)
                try:
                    run(self._send_revocation(self._connection, end - time.monotonic()))
                except ClosedError:
                    # The key of a waiter would otherwise block the queue for its whole time to live.
                    with self._connection.reopened() as connection:
                        run(self._send_revocation(connection, end - time.monotonic()))

        if self._is_inherited:
            done.set()
            return done
        try:
            # The keeper has a thread in reserve only until its last lease ends.
            self._keeper.cleaners.submit(revoke)
        finally:
            self._end()
        return done

    async def _send_release(self, timeout: float | None) -> int | None:
        return await self._send_revocation(self._connection, timeout)

    async def _send_revocation(self, connection: Connection, timeout: float | None) -> int | None:
        try:
            return int((await connection.write("/leases/revoke", {"id": self._id}, timeout))["deleted"])
        except NotFoundError:
            return None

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
        return run(self._release(timeout))

    async def _release(self, timeout: float | None, turn: Turn | None = None) -> bool:
        if not self._is_inherited:
            self._connection.transport.raise_if_ended()
        return await self._revoke(timeout, turn) is not None
