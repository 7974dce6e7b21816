"""The content of a file as blocks, in the format of the sync client."""

from __future__ import annotations

import base64
import hashlib
import io
import itertools
import re
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any, TypeVar

from ._cancel import cancellation, run_until
from ._connection import Connection
from ._entries import items_of
from ._errors import Error, RefusedError
from ._runtime import start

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
_HASHES_PER_QUESTION = 1_000
_MARKS_OF_EMPTY: tuple[list[Any], ...] = ([], ["-1"], [-1], [hashlib.sha256().hexdigest()])


def hash_of(block: bytes) -> str:
    return hashlib.sha256(block).hexdigest()


def split(chunks: Iterable[bytes], size: float = 0) -> Iterator[bytes]:
    """Cuts content of about this size into blocks. Empty content is one empty block."""
    if not 0 <= size <= BLOCKS_MAX * BLOCK_BYTES_MAX:
        raise ValueError(f"the size of a file must be from 0 to {BLOCKS_MAX * BLOCK_BYTES_MAX} bytes")
    block_bytes, count, held = BLOCK_BYTES, 0, bytearray()
    while size > BLOCKS_MAX * block_bytes:
        block_bytes *= 2
    for chunk in chunks:
        held += chunk
        if count * block_bytes + len(held) > BLOCKS_MAX * block_bytes:
            raise RefusedError(f"a stream of more than {BLOCKS_MAX * block_bytes} bytes needs size=")
        while len(held) >= block_bytes:
            yield bytes(held[:block_bytes])
            del held[:block_bytes]
            count += 1
    if held or count == 0:
        yield bytes(held)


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


class Blocks:
    def __init__(self, connection: Connection, timeout: float | None) -> None:
        self._connection, self._timeout = connection, timeout
        self._uploads_at_once = _SLOWLY_AT_ONCE

    def write(self, blocks: Iterable[bytes], commit: Callable[[list[str], int | None], T]) -> T:
        """Stores the blocks before ``commit`` writes the entry, so a failed upload leaves the old version."""
        hashes: list[str] = []
        epoch = None
        for group in _groups(blocks, _AT_ONCE):
            keys = [hash_of(block) for block in group]
            stored, seen = self._stored(keys)
            epoch = seen if epoch is None else epoch
            self._put_all([pair for pair in dict(zip(keys, group)).items() if pair[0] not in stored])
            hashes += keys
        while True:
            try:
                return commit(hashes, epoch)
            except Error as error:
                if error.code != "epochMoved":
                    raise
            stored, epoch = self._stored(hashes)
            if not stored.issuperset(hashes):
                raise RefusedError("blocks gc removed blocks during the upload; write the file again")

    def read(self, name: str, hashes: Sequence[str]) -> Iterator[bytes]:
        """Yields the verified blocks."""

        def get(key: str) -> bytes:
            try:
                block = self._request(f"GET /blocks/{key}", None)
            except Error as error:
                if error.code != "blockNotFound":
                    raise
                block = None
            if block is None or hash_of(block) != key:
                raise RefusedError(
                    f"block {key} of {name!r} is missing or corrupt; run surfstore blocks verify"
                )
            return block

        for group in _groups(hashes, _AT_ONCE):
            yield from _in_parallel(get, group)

    def _stored(self, hashes: Sequence[str]) -> tuple[set[str], int | None]:
        """Also returns the epoch of garbage collection, in which the answer holds."""
        parts = _groups(hashes, _HASHES_PER_QUESTION)
        answers = [self._connection.call("/blocks/stored", {"hashes": part}, self._timeout) for part in parts]
        return {key for answer in answers for key in answer["stored"]}, answers[0].get("epoch")

    def _put_all(self, pairs: list[tuple[str, bytes]]) -> None:
        """Many uploads would fill the queue of a slow link, and make the server look silent."""
        while pairs:
            began, count = time.monotonic(), self._uploads_at_once
            _in_parallel(self._put, pairs[:count])
            pairs = pairs[count:]
            is_quick = time.monotonic() - began < _QUICK_SECONDS
            self._uploads_at_once = _AT_ONCE if is_quick else _SLOWLY_AT_ONCE

    def _put(self, pair: tuple[str, bytes]) -> None:
        self._request(f"PUT /blocks/{pair[0]}", pair[1])

    def _request(self, request: str, body: bytes | None) -> bytes:
        # A server may first wait for a peer that does not answer.
        return self._connection.request(request, body, self._connection.deadline(self._timeout), patience=5)


class BlockReader(io.RawIOBase):
    """Reads blocks as a file. After a failure every read fails, so that no content looks complete."""

    def __init__(self, blocks: Iterator[bytes]) -> None:
        self._blocks, self._rest = blocks, memoryview(b"")
        self._has_failed, self._position = False, 0

    def readable(self) -> bool:
        return True

    def tell(self) -> int:
        return self._position

    def readinto(self, buffer: Any) -> int:
        if self._has_failed:
            raise RefusedError("an earlier read has failed; open the file again")
        if not self._rest:
            self._has_failed = True
            self._rest = memoryview(next(filter(None, self._blocks), b""))
            self._has_failed = False
        count = min(len(buffer), len(self._rest))
        buffer[:count], self._rest = self._rest[:count], self._rest[count:]
        self._position += count
        return count


def _groups(items: Iterable[T], size: int) -> Iterator[list[T]]:
    iterator = iter(items)
    while group := list(itertools.islice(iterator, size)):
        yield group


def _in_parallel(action: Callable[[Any], T], items: Sequence[Any]) -> list[T]:
    """Uses daemon threads, because a ThreadPoolExecutor would delay the exit after Ctrl-C."""
    results: dict[int, T] = {}
    errors: list[Exception] = []
    canceled = cancellation.get()

    def run(place: int) -> None:
        try:
            results[place] = run_until(canceled, action, items[place])
        except Exception as error:
            errors.append(error)

    for join in [start("transfer", run, place) for place in range(len(items))]:
        join(None)
    if errors:
        raise errors[0]
    return [results[place] for place in range(len(items))]
