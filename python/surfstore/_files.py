"""The files of a cluster."""

from __future__ import annotations

import io
from collections.abc import Iterable
from typing import IO, Union

from . import _attributes
from ._blocks import BLOCK_BYTES, BlockReader, Download, Upload, hash_of, split
from ._collection import Collection
from ._driver import Call, blocking, run
from ._entries import FileEntry, Json, Moment, is_live, require_name
from ._errors import ConflictError, DeniedError, NotFoundError, RefusedError
from ._records import Fenced, conditional, transact
from ._source import Readable, Source

Content = Union[str, bytes, IO[bytes], IO[str], Iterable[bytes], Iterable[str]]


class Files(Collection[FileEntry]):
    """These are the files of ``put``, ``cat`` and ``sync``. ``timeout`` applies to each block."""

    _of = "files"

    @blocking
    async def read(
        self, name: str, *, at: Moment | None = None, timeout: float | None = None
    ) -> bytes | None:
        """Returns the verified content of a file, or None if the file does not exist."""
        entry = await self._read_entry(name, at, timeout)
        return None if entry is None else await Download(self._connection, entry, timeout).read()

    def open(self, name: str, *, at: Moment | None = None, timeout: float | None = None) -> io.BufferedReader:
        """Opens one version of a file for reading in bounded memory. Raises NotFoundError."""
        return io.BufferedReader(BlockReader(run(self._open(name, at, timeout))), BLOCK_BYTES)

    def write(
        self,
        name: str,
        content: Content,
        *,
        size: int | None = None,
        if_revision: int | None = None,
        lock: Fenced | None = None,
        note: str | None = None,
        timeout: float | None = None,
    ) -> int:
        """Replaces a file atomically, and returns its new revision. After a failure, the old version stays.

        The content is text, bytes, a file object from its current position, or an iterable of text or bytes.
        More than 3 GiB from a pipe or an iterable need ``size``. A source that ends before ``size`` raises
        ValueError. So does one without any bytes, unless it is an empty file or response, or ``size`` is 0.

        A failed call puts a seekable file back where it was. Any other source from which a failed call has
        read, such as a generator, raises ValueError in the next call.
        """
        return run(self._write(name, Source(content, size), if_revision, lock, note, timeout))

    @blocking
    async def move(
        self,
        source: str,
        target: str,
        *,
        if_revision: int | None = None,
        lock: Fenced | None = None,
        note: str | None = None,
        timeout: float | None = None,
    ) -> int:
        """Renames a file atomically, with its permissions and time. Raises ConflictError if target exists."""
        connection, names = self._connection, [require_name(source), require_name(target)]

        def commit(_hashes: list[str], epoch: int | None) -> Call[int]:
            return transact(connection, steps + updates, lock, note, timeout, epoch)

        attempt = 0
        while True:
            old, new = await self._read_records(names, timeout)
            if not is_live(old):
                raise NotFoundError(f"there is no file {source!r}")
            if if_revision not in (None, old["revision"]):
                raise ConflictError(f"{source!r} has changed; nothing was renamed")
            # The condition on the old name also keeps the blocks safe from garbage collection.
            steps = [
                {"file": source, "ifRevision": old["revision"], "delete": True},
                {"file": target, "ifRevision": 0, "hashlist": old["hashlist"]},
            ]
            updates, blocks = await self._moved_attributes(old, new, timeout)
            upload = Upload(connection, timeout)
            await upload.store(blocks)
            try:
                return await upload.commit(commit)
            except ConflictError as error:
                # Otherwise another client has changed the attributes.
                if error.failed == 1:
                    error.args = (f"{target!r} exists; nothing was renamed",)
                if error.failed < len(steps):
                    raise
            await connection.pause(attempt, connection.deadline(None))
            attempt += 1

    async def _moved_attributes(
        self, old: Json, new: Json, timeout: float | None
    ) -> tuple[list[Json], list[bytes]]:
        """The steps that move a file's line of attributes, and their blocks."""
        if not (_attributes.is_synced(old["name"]) and _attributes.is_synced(new["name"])):
            return [], []
        names = list(dict.fromkeys(_attributes.entry_beside(each["name"]) for each in (old, new)))
        try:
            records = await self._read_records(names[:1], timeout)
        except DeniedError:
            # The token does not cover the attributes of the folder.
            return [], []
        if is_live(records[0]) and names[1:]:
            records += await self._read_records(names[1:], timeout)
        texts = dict.fromkeys(names, "")
        for record in filter(is_live, records) if is_live(records[0]) else []:
            try:
                download = Download(self._connection, self._entry_of(record), timeout)
            except RefusedError:
                return [], []
            data = await download.read(_attributes.ENTRY_BYTES_MAX + 1)
            if len(data) > _attributes.ENTRY_BYTES_MAX:
                return [], []
            texts[record["name"]] = data.decode("utf-8-sig", "replace")
        moved = (old["name"], old["version"]), (new["name"], new.get("version", 0) + 1)
        steps, all_blocks = [], []
        for record, text in zip(records, _attributes.move_line(texts, *moved).values()):
            parts = split(text.encode())
            hashlist = [hash_of(part) for part in parts] or ["0"]
            steps.append(
                {"file": record["name"], "version": record.get("version", 0) + 1, "hashlist": hashlist}
            )
            all_blocks += parts
        return steps, all_blocks

    async def _read_records(self, names: list[str], timeout: float | None) -> list[Json]:
        return list((await self._connection.call("/records", {"files": names}, timeout))["files"])

    async def _open(self, name: str, at: Moment | None, timeout: float | None) -> Download:
        entry = await self._read_entry(name, at, timeout)
        if entry is None:
            raise NotFoundError(f"there is no file {name!r}")
        return Download(self._connection, entry, timeout)

    async def _write(
        self,
        name: str,
        source: Readable,
        if_revision: int | None,
        lock: Fenced | None,
        note: str | None,
        timeout: float | None,
    ) -> int:
        def commit(hashes: list[str], epoch: int | None) -> Call[int]:
            step = conditional({"file": name, "hashlist": hashes}, if_revision)
            return transact(self._connection, [step], lock, note, timeout, epoch)

        # Reports an outage or an invalid name before the content is consumed.
        await self._read_entry(name, None, timeout)
        upload = Upload(self._connection, timeout)
        async with source as size:
            await upload.store_stream(source.read, size)
            return await upload.commit(commit)

    def _entry_of(self, record: Json) -> FileEntry:
        return FileEntry(record["name"], record["revision"], record["version"], record["hashlist"])

    def _shows(self, name: str) -> bool:
        return not _attributes.is_entry(name)
