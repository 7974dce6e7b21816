"""scripts/checkPython.sh checks the types of these uses of the package. Nothing runs them."""

from __future__ import annotations

import surfstore
from surfstore import aio


def first_text(client: surfstore.Client) -> str | None:
    for change in client.keys.watch("k"):
        if change.type == "set":
            return change.entry.text
    return None


async def versions(client: aio.Client, source: aio.File) -> list[surfstore.Change[surfstore.FileEntry]]:
    async with client.lock("k") as lock:
        revision: int = await client.files.write("f", source, lock=lock)
        text: str | None = await client.keys.get("k", at=revision)
        await client.keys.delete(text or "k")
        await client.keys.get(7)  # type: ignore[arg-type]
    changes = [each async for each in client.files.versions("f")]
    print(changes)
    return changes
