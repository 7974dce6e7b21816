"""The keys of a cluster."""

from __future__ import annotations

import functools
import time
from collections.abc import Callable
from typing import Any, TypeVar

from ._collection import Collection
from ._driver import blocking, driver
from ._entries import Json, KeyEntry, Moment, key_entry, require_name, ttl_ms
from ._errors import ConflictError, LockLostError
from ._records import Fenced, Leased, conditional, transact

Value = TypeVar("Value", str, bytes)


class Keys(Collection[KeyEntry]):
    """A value is text or bytes, and is the same as for ``kv set``, the TypeScript client and etcd's."""

    _of = "keys"

    @blocking
    async def get(self, key: str, *, at: Moment | None = None, timeout: float | None = None) -> str | None:
        """Returns the value as text, or None for a missing key. Raises RefusedError unless it is UTF-8."""
        entry = await self._read_entry(key, at, timeout)
        return None if entry is None else entry.text

    @blocking
    async def get_bytes(
        self, key: str, *, at: Moment | None = None, timeout: float | None = None
    ) -> bytes | None:
        """Like ``get``, for the exact bytes."""
        entry = await self._read_entry(key, at, timeout)
        return None if entry is None else entry.bytes

    @blocking
    async def get_json(self, key: str, *, at: Moment | None = None, timeout: float | None = None) -> Any:
        """Like ``get``, and parses the text."""
        entry = await self._read_entry(key, at, timeout)
        return None if entry is None else entry.json()

    @blocking
    async def set(
        self,
        key: str,
        value: str | bytes,
        *,
        if_revision: int | None = None,
        ttl: float | None = None,
        lease: Leased | str | None = None,
        lock: Fenced | None = None,
        note: str | None = None,
        timeout: float | None = None,
    ) -> int:
        """Stores a value, and returns the new revision. ``if_revision=0`` requires that the key is new."""
        step = _step_of(key, value, if_revision, ttl, lease)
        return await transact(self._connection, [step], lock, note, timeout)

    @blocking
    async def update(
        self,
        key: str,
        change: Callable[[str | None], Value],
        *,
        lock: Fenced | None = None,
        note: str | None = None,
        timeout: float | None = None,
    ) -> Value:
        """Replaces a value atomically, and returns the new value. The key keeps its lease and time to live.

        ``change`` gets the current text, or None. It is called again if another client writes the key first,
        so it should have no side effects. If that goes on for the whole timeout, ConflictError is raised.
        """
        deadline, attempt = self._connection.deadline(timeout), 0
        while True:
            old = await self._read_entry(key, None, timeout)
            value = await driver.get().call(functools.partial(change, None if old is None else old.text))
            revision, ttl, lease = (0, None, None) if old is None else (old.revision, old.ttl, old.lease)
            step = _step_of(key, value, revision, ttl, lease)
            try:
                await transact(self._connection, [step], lock, note, timeout)
                return value
            except LockLostError:
                raise
            except ConflictError:
                if time.monotonic() >= deadline.end:
                    raise ConflictError(f"other clients keep changing the key {key!r}") from None
            await self._connection.pause(attempt, deadline)
            attempt += 1

    def _entry_of(self, record: Json) -> KeyEntry:
        return key_entry(record)


def _step_of(
    key: str, value: object, if_revision: int | None, ttl: float | None, lease: Leased | str | None
) -> Json:
    if not isinstance(value, (str, bytes, bytearray, memoryview)):
        raise TypeError(
            f"a value must be str or bytes, not {type(value).__name__}; use str() or json.dumps()"
        )
    step = conditional({"key": require_name(key), "value": value}, if_revision)
    if ttl is not None:
        step["ttl_ms"] = ttl_ms(ttl)
    if lease is not None:
        step["lease"] = lease
    return step
