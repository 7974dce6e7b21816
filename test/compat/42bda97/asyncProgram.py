"""Uses the asyncio client of release 1.0, on the empty cluster that SURFSTORE_CLUSTER names."""

import asyncio
import io

import surfstore
import surfstore.aio


async def refused(kind, awaitable):
    try:
        await awaitable
    except kind as error:
        return error
    raise AssertionError(f"{awaitable} did not raise {kind}")


async def parts(*items):
    for item in items:
        yield item


async def use_keys(client):
    keys = client.keys
    long_text, long_bytes = 'é😀\0"' * 3000, bytes(range(256)) * 400
    first = await keys.set("long/text", long_text, if_revision=0)
    await keys.set("long/bytes", long_bytes)
    assert await asyncio.gather(keys.get("long/text"), keys.get_bytes("long/bytes")) == [long_text, long_bytes]
    await client.transact([{"key": "long/text", "value": "[1]"}])
    assert (await keys.get_json("long/text"), await keys.get("long/text", at=first)) == ([1], long_text)
    assert [each.name async for each in keys.list("long/")] == ["long/bytes", "long/text"]
    assert [each.note async for each in keys.versions("long/text")] == ["program.py"] * 2
    assert not (await refused(surfstore.ConflictError, keys.delete("long/text", if_revision=first))).may_have_applied
    await asyncio.gather(*(keys.update("count", lambda text: str(int(text or 0) + 1)) for _ in range(5)))

    async with keys.watch("count", exact=True) as watch:
        assert (await watch.__anext__()).entry.text == "5"
        await keys.delete("count")
        assert (await watch.__anext__()).type == "delete"
        await refused(asyncio.TimeoutError, asyncio.wait_for(watch.__anext__(), 0.05))
        assert [change async for change in watch] == []


async def use_files(files):
    for content in ["ab", b"ab", ["a", b"b"], io.BytesIO(b"ab"), parts(b"a", b"b"), parts("a", "b")]:
        await files.write("a", content)
        assert await files.read("a") == b"ab"
    await files.move("a", "b")
    async with files.open("b") as stored:
        assert [await stored.read(1)] + [part async for part in stored] == [b"a", b"b"]
    await refused(surfstore.NotFoundError, files.open("a"))


async def use_locks(client):
    holders = []

    async def work():
        async with client.lock("locks/report", ttl=60) as lock:
            holders.append(lock.revision)
            await client.keys.set("report", "done", lock=lock)

    await asyncio.gather(*(work() for _ in range(4)))
    assert holders == sorted(set(holders)) and len(holders) == 4

    lock = await client.lock("locks/report", ttl=60, value="me", on_lost=lambda: None)
    await refused(surfstore.ConflictError, client.lock("locks/report", timeout=0))
    assert lock.is_held and not await lock.wait_lost(0)
    assert await lock.release() and await lock.wait_lost()
    await refused(surfstore.LockLostError, client.keys.set("report", "late", lock=lock))
    async with client.lease(60) as lease:
        await client.keys.set("workers/1", "up", lease=lease)
        assert (await client.keys.entry("workers/1")).lease == lease.id
    assert await client.keys.get("workers/1") is None


async def main():
    async with surfstore.aio.connect(note="program.py", timeout=60) as client:
        await use_keys(client)
        await use_files(client.files)
        await use_locks(client)
    await refused(surfstore.ClosedError, client.keys.get("report"))


asyncio.run(main())
print("done")
