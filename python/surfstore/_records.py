"""Transactions and listings, on the records of the HTTP API."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from typing import Protocol

from ._connection import Connection
from ._entries import Json, encode_step
from ._errors import ConflictError, LockLostError

PAGE_RECORDS = 10_000
POLL_SECONDS = 10


class Fenced(Protocol):
    """A held lock."""

    @property
    def fence(self) -> list[Json]: ...


class Leased(Protocol):
    """A lease."""

    @property
    def id(self) -> str: ...


async def transact(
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
    outcome = await connection.write("/transactions", {"steps": encoded, "epoch": epoch}, timeout, note)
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


async def list_records(
    connection: Connection,
    query: Json,
    timeout: float | None,
    check: Callable[[list[Json]], None] | None = None,
) -> tuple[list[Json], int]:
    """The records in no order, and the revision at which they all were current.

    ``check`` sees each page, and may raise. A limit in the query applies to the first page.
    """
    records: dict[str, Json] = {}
    query = {"limit": PAGE_RECORDS, **query, "binary_names": True}
    while True:
        page = await connection.call("/feed", query, timeout)
        if check is not None:
            check(page["records"])
        records.update((record["name"], record) for record in page["records"])
        if not page["more"]:
            return [record for record in records.values() if "removed" not in record], page["revision"]
        query.update(cursor=page["cursor"], limit=PAGE_RECORDS)
