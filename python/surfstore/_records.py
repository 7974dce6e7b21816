"""Transactions, listings and change feeds, on the records of the HTTP API."""

from __future__ import annotations

import math
import time
from collections.abc import Iterable, Iterator
from typing import Protocol

from ._connection import Connection
from ._entries import Json, encode_step
from ._errors import ConflictError, DeadlineError, Error, LockLostError
from ._watch import Wait

POLL_SECONDS = 10


class Fenced(Protocol):
    """A held lock."""

    @property
    def fence(self) -> list[Json]: ...


class Leased(Protocol):
    """A lease."""

    @property
    def id(self) -> str: ...


def transact(
    connection: Connection,
    steps: Iterable[Json],
    lock: Fenced | None = None,
    note: str | None = None,
    timeout: float | None = None,
    epoch: int | None = None,
) -> int:
    if lock is not None and not hasattr(lock, "fence"):
        raise TypeError(f"lock must be the result of client.lock(), not {type(lock).__name__}")
    if isinstance(steps, Iterator) and not (steps := list(steps)):
        raise ValueError(
            "the iterator of the steps is at its end, so nothing was changed; give transact a list"
        )
    fence = [] if lock is None else lock.fence
    encoded = [encode_step(step) for step in (*fence, *steps)]
    outcome = connection.write("/transactions", {"steps": encoded, "epoch": epoch}, timeout, note)
    if outcome["applied"]:
        return int(outcome["revision"])
    if outcome["failed"] < len(fence):
        raise LockLostError("the lock is no longer held; nothing was changed")
    step = encoded[outcome["failed"]]
    error = ConflictError(
        f"the condition on {step.get('key', step.get('file'))!r} has failed; nothing was changed"
    )
    error.failed = outcome["failed"] - len(fence)
    raise error


def conditional(step: Json, if_revision: int | None) -> Json:
    return step if if_revision is None else {**step, "ifRevision": if_revision}


def list_records(connection: Connection, query: Json, timeout: float | None) -> list[Json]:
    """The records as of one revision, in no order."""
    records: dict[str, Json] = {}
    query = {**query, "binary_names": True, "limit": 10_000}
    while True:
        page = connection.call("/feed", query, timeout)
        records.update((record["name"], record) for record in page["records"])
        if not page["more"]:
            return [record for record in records.values() if "removed" not in record]
        query["cursor"] = page["cursor"]


def follow(connection: Connection, query: Json, wait: Wait) -> Iterator[tuple[Json, bool] | DeadlineError]:
    """Yields the pages of a listing and its change feed for ever, each with whether it begins a listing.

    When no time is left, the error is yielded instead of raised, so that the feed can be continued.
    """
    position: Json = {}
    has_more = True
    while True:
        end = wait.deadline
        left = max(0, end - time.monotonic())
        poll = {} if has_more else {"wait_ms": math.ceil(min(POLL_SECONDS, left) * 1000)}
        try:
            members = {**query, **position, **poll, "binary_names": True}
            page = connection.call("/feed", members, max(left, 1), canceled=wait.closed)
        except DeadlineError as error:
            yield error
            continue
        except Error as error:
            if error.code != "cursorRefused" or not position or query.get("every_change"):
                raise
            position, has_more = {}, True
            continue
        yield page, not position
        position, has_more = {"cursor": page["cursor"]}, page["more"]
        # Another deadline belongs to a new wait, which has not asked the servers yet.
        if not has_more and wait.deadline == end <= time.monotonic():
            yield DeadlineError("nothing has changed within the timeout of the watch")
