"""The content of a file as blocks, in the format of the sync client."""

from __future__ import annotations

import base64
import hashlib
import io
import os
import re
import sys
import time
from collections import deque
from collections.abc import Callable, Sequence
from typing import Any, TypeVar

from ._connection import Connection
from ._driver import Call, driver, run
from ._entries import FileEntry, items_of
from ._errors import Error, RefusedError

T = TypeVar("T")

#: A longer hash list does not fit into a request, so a larger file gets larger blocks.
BLOCKS_MAX = 50_000
BLOCK_BYTES = 64 * 1024
BLOCK_BYTES_MAX = 8 * 1024 * 1024
#: The number of blocks that are held in memory and transferred together.
_AT_ONCE = 16
#: Fewer blocks are uploaded together, unless the last ones took less than ``_QUICK_SECONDS``.
_SLOWLY_AT_ONCE = 4
_QUICK_SECONDS = 1
#: The limit for all files of the process together, because each transfer takes a connection.
_TRANSFERS_MAX = 64
_HASHES_PER_QUESTION = 1_000
_MARKS_OF_EMPTY: tuple[list[Any], ...] = ([], ["-1"], [-1], [hashlib.sha256().hexdigest()])

#: The number of blocks that each running call is transferring.
_transfers: dict[object, int] = {}
if sys.platform != "win32":
    os.register_at_fork(after_in_child=_transfers.clear)


def hash_of(block: bytes) -> str:
    return hashlib.sha256(block).hexdigest()


def split(content: bytes, block_bytes: int = BLOCK_BYTES) -> list[bytes]:
    return [content[at : at + block_bytes] for at in range(0, len(content), block_bytes)]


def hashes_in(name: str, hashlist: Any) -> list[str]:
    """Hash lists are opaque to the servers, and other clients write hashes in upper case or in Base64."""
    hashes = []
    for item in [] if items_of(hashlist) in _MARKS_OF_EMPTY else items_of(hashlist):
        if isinstance(item, str) and re.fullmatch("[0-9a-fA-F]{56,64}", item):
            hashes.append(item.lower().zfill(64))
        elif isinstance(item, str) and re.fullmatch("[A-Za-z0-9+/]{43}=", item):
            hashes.append(base64.b64decode(item).hex())
        else:
            raise RefusedError(f"{name!r} has no content: its hash list has items that are not SHA-256")
    return hashes


class Upload:
    """Stores blocks before ``commit`` writes the entry, so a failed upload leaves the old version."""

    def __init__(self, connection: Connection, timeout: float | None) -> None:
        self._connection, self._timeout = connection, timeout
        self._uploads_at_once = _SLOWLY_AT_ONCE
        self._hashes: list[str] = []
        self._epoch: int | None = None

    async def store_stream(self, read: Callable[[], Call[bytes]], size: float) -> None:
        """Cuts content of about this size into blocks. Empty content is one empty block."""
        if not 0 <= size <= BLOCKS_MAX * BLOCK_BYTES_MAX:
            raise ValueError(f"the size of a file must be from 0 to {BLOCKS_MAX * BLOCK_BYTES_MAX} bytes")
        block_bytes, held = BLOCK_BYTES, bytearray()
        while size > BLOCKS_MAX * block_bytes:
            block_bytes *= 2
        group_bytes = _AT_ONCE * block_bytes
        while chunk := await read():
            held += chunk
            if len(self._hashes) * block_bytes + len(held) > BLOCKS_MAX * block_bytes:
                raise RefusedError(f"a stream of more than {BLOCKS_MAX * block_bytes} bytes needs size=")
            while len(held) >= group_bytes:
                await self.store(split(bytes(held[:group_bytes]), block_bytes))
                del held[:group_bytes]
        if held or not self._hashes:
            await self.store(split(bytes(held), block_bytes) or [b""])

    async def store(self, blocks: Sequence[bytes]) -> None:
        for group in _groups(blocks, _AT_ONCE):
            keys = [hash_of(block) for block in group]
            stored, seen = await self._stored(keys)
            self._epoch = seen if self._epoch is None else self._epoch
            await self._put_all([pair for pair in dict(zip(keys, group)).items() if pair[0] not in stored])
            self._hashes += keys

    async def commit(self, write: Callable[[list[str], int | None], Call[T]]) -> T:
        while True:
            try:
                return await write(self._hashes, self._epoch)
            except Error as error:
                if error.code != "epochMoved":
                    raise
            stored, self._epoch = await self._stored(self._hashes)
            if not stored.issuperset(self._hashes):
                raise RefusedError("blocks gc removed blocks during the upload; write the file again")

    async def _stored(self, hashes: Sequence[str]) -> tuple[set[str], int | None]:
        """Also returns the epoch of garbage collection, in which the answer holds."""
        parts = _groups(hashes, _HASHES_PER_QUESTION)
        answers = [
            await self._connection.call("/blocks/stored", {"hashes": part}, self._timeout) for part in parts
        ]
        return {key for answer in answers for key in answer["stored"]}, answers[0].get("epoch")

    async def _put_all(self, pairs: list[tuple[str, bytes]]) -> None:
        """Many uploads would fill the queue of a slow link, and make the server look silent."""
        while pairs:
            began, count = time.monotonic(), self._uploads_at_once
            await _in_parallel(self._put, pairs[:count])
            pairs = pairs[count:]
            is_quick = time.monotonic() - began < _QUICK_SECONDS
            self._uploads_at_once = _AT_ONCE if is_quick else _SLOWLY_AT_ONCE

    async def _put(self, pair: tuple[str, bytes]) -> None:
        await _request(self._connection, f"PUT /blocks/{pair[0]}", pair[1], self._timeout)


class Download:
    """Reads verified content. After a failure every read fails, so that no content looks complete."""

    def __init__(self, connection: Connection, entry: FileEntry, timeout: float | None) -> None:
        self._connection, self._name, self._timeout = connection, entry.name, timeout
        self._groups = deque(_groups(hashes_in(entry.name, entry.hashlist), _AT_ONCE))
        self._rest = memoryview(b"")
        self._has_failed = False
        self.is_empty = not self._groups

    async def read(self, size: int | None = -1) -> bytes:
        """Returns fewer bytes only at the end. A negative size reads all that is left."""
        if self._has_failed:
            raise RefusedError("an earlier read has failed; open the file again")
        parts, left = [], sys.maxsize if size is None or size < 0 else size
        self._has_failed = True
        while left and (self._rest or self._groups):
            if not self._rest:
                self._rest = memoryview(b"".join(await _in_parallel(self._get, self._groups.popleft())))
            parts.append(self._rest[:left])
            self._rest = self._rest[left:]
            left -= len(parts[-1])
        self._has_failed = False
        return b"".join(parts)

    async def _get(self, key: str) -> bytes:
        try:
            block = await _request(self._connection, f"GET /blocks/{key}", b"", self._timeout)
        except Error as error:
            if error.code != "blockNotFound":
                raise
            block = None
        if block is None or hash_of(block) != key:
            raise RefusedError(
                f"block {key} of {self._name!r} is missing or corrupt; run surfstore blocks verify"
            )
        return block


class BlockReader(io.RawIOBase):
    """A download as a blocking file."""

    def __init__(self, download: Download) -> None:
        self._download, self._position = download, 0

    def readable(self) -> bool:
        return True

    def tell(self) -> int:
        return self._position

    def readinto(self, buffer: Any) -> int:
        data = run(self._download.read(len(buffer)))
        buffer[: len(data)] = data
        self._position += len(data)
        return len(data)


def _request(connection: Connection, request: str, body: bytes, timeout: float | None) -> Call[bytes]:
    # A server may first wait for a peer that does not answer.
    return connection.request(request, body, connection.deadline(timeout), patience=5)


def _groups(items: Sequence[T], size: int) -> list[Sequence[T]]:
    return [items[at : at + size] for at in range(0, len(items), size)]


async def _in_parallel(action: Callable[[Any], Call[T]], items: Sequence[Any]) -> list[T]:
    """A call never waits for the transfers of others. If there are many, it moves one block at a time."""
    results: list[T] = []
    call = object()
    try:
        while rest := items[len(results) :]:
            _transfers[call] = 0
            group = rest[: max(1, _TRANSFERS_MAX - sum(_transfers.copy().values()))]
            _transfers[call] = len(group)
            if len(group) == 1:
                results.append(await action(group[0]))
                continue
            for outcome in await driver.get().gather(action, group):
                if isinstance(outcome, BaseException):
                    raise outcome
                results.append(outcome)
    finally:
        _transfers.pop(call, None)
    return results
