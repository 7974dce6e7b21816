"""A fair lock, with the protocol of docs/reference/locks.md."""

from __future__ import annotations

import math
import re
import time
from collections.abc import Callable, Iterator

from ._driver import Call, run
from ._entries import Json, ttl_ms
from ._errors import (
    ClosedError,
    ConflictError,
    DeadlineError,
    Error,
    LockLostError,
    NotFoundError,
    RefusedError,
)
from ._gate import Turn
from ._keeper import Keeper
from ._lease import BRIEF_SECONDS, Renewed
from ._records import POLL_SECONDS, list_records, transact
from ._runtime import warn

#: Enough for the waiters that one client has at the server, and their holder.
FIRST_PAGE_KEYS = 40


class Lock(Renewed):
    """A held lock. Pass it as ``lock=`` to each write that it protects; ``with`` releases it."""

    #: The fencing token, which is higher for each later holder.
    revision = 0

    def __init__(self, wait: Wait) -> None:
        self.name, self._wait = wait.name, wait
        #: The conditions that ``lock=`` adds to a write. They are true for as long as the lock is held.
        self.fence: list[Json] = []
        super().__init__(wait.keeper, wait.ttl, None)

    def release(self, *, timeout: float | None = None) -> bool:
        """Returns False if the lock was no longer held. After a timeout, the release continues."""
        return run(self._release(timeout))

    async def _release(self, timeout: float | None, turn: Turn | None = None) -> bool:
        if not self.is_held:
            if not self._connection.transport.closed.is_set():
                await self._abandon()
            return False
        try:
            # A key that was replaced has left the lease, and stays.
            return (await self._revoke(timeout, turn) or 0) >= len(self.fence)
        except (ClosedError, DeadlineError):
            await self._revoked.wait(BRIEF_SECONDS)
            raise

    async def _send_release(self, timeout: float | None) -> int | None:
        """Counts no key if one has changed, because a write that keeps the lease also ends the lock."""
        began, query = time.monotonic(), {"keys": [step["key"] for step in self.fence]}
        keys = (await self._connection.call("/records", query, timeout))["keys"]
        deleted = await super()._send_release(timeout and began + timeout - time.monotonic())
        is_intact = all(key["revision"] == step["ifRevision"] for key, step in zip(keys, self.fence))
        return deleted if is_intact else 0

    def _describe(self) -> str:
        return f"the lock {self.name!r}" if self.revision else f"the place in the queue of {self.name!r}"

    async def _contend(self, value: str | None, on_queued: Callable[[], None]) -> int:
        """Queues with the key NAME/LEASE, and takes the key NAME once no older key is left in the queue.

        Returns the revision of NAME. If the queue is empty, one transaction writes both keys.
        """
        # Formatting a member of an Enum would give its name instead of its value.
        prefix = self.name + "/"
        name_step = {"key": self.name, "ifRevision": 0, "value": value, "lease": self._id}
        # An empty value marks etcd's own contenders.
        queue_step = {**name_step, "key": f"{prefix}{int(self._id):x}", "value": value or None}
        queue, listed = await self._list(prefix)
        # A name that has other keys below it is refused before anything is written.
        _contenders_before(listed + 1, prefix, queue)
        # A single attempt that had to give NAME back could leave two contenders both without the lock.
        is_queued = queue or self._wait.seconds_left <= 0
        taken = None if is_queued else await self._try([queue_step, name_step])
        queued = taken or await transact(self._connection, [queue_step], timeout=self._wait.timeout)
        self.fence = [{"key": queue_step["key"], "ifRevision": queued}]
        # Only a write between the listing and the transaction can have changed the queue.
        if queued != listed + 1:
            queue, _ = await self._list(prefix, queued)
        while True:
            if ahead := _contenders_before(queued, prefix, queue):
                if taken:
                    await self._try([{"key": self.name, "ifRevision": taken, "delete": True}])
                    taken = None
                on_queued()
                # Each waiter follows only its predecessor, so a release wakes only the next waiter.
                await self._wait_for_change(ahead[-1]["name"], ahead[-1]["revision"])
            elif revision := taken or await self._try([name_step]):
                return revision
            else:
                on_queued()
                await self._wait_for_change(self.name, None)
            queue, _ = await self._list(prefix, queued)

    def _hold(self, revision: int, on_lost: Callable[[], object] | None) -> None:
        self.fence = [{"key": self.name, "ifRevision": revision}, *self.fence]
        self.revision, self._renewal.fence, self._on_lost = revision, self.fence, on_lost

    def _list(self, prefix: str, before: float = math.inf) -> Call[tuple[list[Json], int]]:
        """A listing has the values, so it ends at the first older key that cannot belong to a lock."""

        def check(keys: list[Json]) -> None:
            for key in keys:
                if "removed" not in key and "lease" not in key and key["created"] < before:
                    raise _blocked_by(prefix, key)

        query = {"of": "keys", "prefix": prefix, "limit": FIRST_PAGE_KEYS}
        return list_records(self._connection, query, self._wait.timeout, check)

    async def _try(self, steps: list[Json]) -> int | None:
        """Returns None after a conflict, and raises LockLostError if the place in the queue is lost."""
        try:
            return await transact(self._connection, steps, self, timeout=self._wait.timeout)
        except LockLostError:
            raise
        except ConflictError:
            return None

    async def _wait_for_change(self, key: str, revision: int | None) -> None:
        """Returns when the key has been removed, or no longer has this revision."""
        query: Json = {"of": "keys", "name": key, "binary_names": True}
        while True:
            if not self.is_held:
                raise LockLostError("the place in the queue is lost")
            if self._wait.seconds_left <= 0:
                raise self._wait.conflict()
            try:
                page = await self._connection.call("/feed", query, max(self._wait.seconds_left, 1))
            except Error as error:
                if error.code == "cursorRefused" or isinstance(error, DeadlineError):
                    return
                raise
            [*_, record] = page["records"] or [{} if "cursor" in query else {"removed": True}]
            if "removed" in record or (revision is not None and record.get("revision", revision) != revision):
                return
            if record and "lease" not in record and "ttl_ms" not in record:
                warn(f"the lock waits until the ordinary key {key!r} is deleted")
            seconds = min(POLL_SECONDS, self._ttl, max(0, self._wait.seconds_left))
            query.update(cursor=page["cursor"], wait_ms=math.ceil(seconds * 1000))


def _blocked_by(prefix: str, key: Json) -> RefusedError:
    """etcd's clients would wait for this key. Each contender gets the same advice."""
    reason = "belongs to no lock" if "lease" in key else "has no lease"
    return RefusedError(
        f"the lock would wait for the key {key['name']!r}, which {reason}; in every program that takes "
        f"this lock, use a name that has no other keys below it, such as {prefix[:-1] + '.lock'!r}"
    )


def _contenders_before(revision: int, prefix: str, keys: list[Json]) -> list[Json]:
    """The keys of the queue that were created before a revision, oldest first. Refuses any other key."""
    ahead, names = [], {key["name"] for key in keys}
    for key in (each for each in keys if each["created"] < revision):
        name, own = key["name"], f"/{int(key.get('lease', 0)):x}"
        # Waiting for a lock with a longer name would block a program that holds that lock and takes this one.
        if "lease" in key and name != prefix + own[1:] and (name.endswith(own) or name + own in names):
            continue
        if not re.fullmatch("[0-9a-fA-F-]+", name[len(prefix) :]):
            raise _blocked_by(prefix, key)
        ahead.append(key)
    return sorted(ahead, key=lambda key: (key["created"], key["name"]))


class Wait:
    """One call of ``lock``: first in the client's queue for the name, and then in that of the servers."""

    def __init__(
        self, keeper: Keeper, name: str, ttl: float, value: str | None, seconds: float | None
    ) -> None:
        if not isinstance(name, str) or name == "":
            raise TypeError("a lock needs a name, such as 'locks/deploy'")
        ttl_ms(ttl)
        self.keeper, self.name, self.ttl, self._value = keeper, name, ttl, value
        self._seconds = math.inf if seconds is None else seconds
        self._began = time.monotonic()

    @property
    def seconds_left(self) -> float:
        return self._began + self._seconds - time.monotonic()

    @property
    def timeout(self) -> float | None:
        """For one request, which gets a moment even at the deadline. A single attempt has the client's."""
        return None if self._seconds <= 0 else max(self.seconds_left, 1)

    def conflict(self) -> ConflictError:
        return ConflictError(f"the lock {self.name!r} has another holder")

    def _pauses(self, turn: Turn) -> Iterator[float]:
        """Yields the seconds of each wait in the client's queue, and raises when the time is over."""
        end = self.keeper.connection.deadline(self.timeout).end
        seconds = 0.01
        yield self.seconds_left
        # Only the answer to an earlier waiter tells a held lock from an outage.
        while not turn.gate.has_arrivals and turn.gate.arrived_at < self._began:
            if time.monotonic() >= end:
                raise DeadlineError(f"no server has answered the earlier waiters for {self.name!r} in time")
            yield min(seconds, end - time.monotonic())
            seconds *= 2
        raise self.conflict()

    async def acquire(self, on_lost: Callable[[], object] | None, request: Turn | None = None) -> Lock:
        """``request`` limits the calls of a client that have neither queued at the servers nor ended."""
        turn = Turn(self.keeper.queue_for(self.name))
        # Ctrl-C could interrupt the methods of ``with``, and the abandoned turn would block the queue.
        try:
            turn.join()
            for seconds in self._pauses(turn):
                if await turn.wait(seconds):
                    break
            if request is None:
                return await self._contend(turn, on_lost, turn.arrive)

            def arrive() -> None:
                turn.arrive()
                request.finish()

            with request:
                await request.wait_while_moving(self.keeper.connection.seconds_of(self.timeout))
                lock = await self._contend(turn, on_lost, arrive)
                request.finish()
                return lock
        finally:
            try:
                turn.leave()
            finally:
                turn.leave()

    async def _contend(
        self, turn: Turn, on_lost: Callable[[], object] | None, on_queued: Callable[[], None]
    ) -> Lock:
        """A waiter that loses its lease, as in an outage, queues again."""
        while True:
            lock = None
            try:
                lock = await Lock(self)._grant(self.timeout)
                lock._hold(await lock._contend(self._value, on_queued), on_lost)
                if lock.is_held:
                    held, lock = lock, None
                    return held
            except (DeadlineError, LockLostError, NotFoundError) as error:
                if isinstance(error, DeadlineError) and self.seconds_left <= 0:
                    raise
            except GeneratorExit:
                # A coroutine that is being destroyed cannot wait.
                if lock is not None:
                    lock._revoke_in_background()
                    lock = None
                raise
            finally:
                # This also removes a key whose write is still in flight, because that write then fails.
                if lock is not None:
                    await lock._abandon()
            if self.seconds_left <= 0:
                raise DeadlineError(f"the cluster answers too slowly for a time to live of {self.ttl} s")
            turn.arrive(False)
