"""Locks under random cancellations, while the test kills the leader."""

import asyncio
import random

from support import threads, until
from surfstore import aio


async def contend(seed):
    """Prints a line when the leader should be killed."""
    chance, clients, tokens, holders = random.Random(seed), [aio.connect(), aio.connect()], [], set()

    async def take(client):
        async with client.lock("contended") as lock:
            assert not any(each.is_held for each in holders)
            holders.add(lock)
            tokens.append(lock.revision)
            if len(tokens) == 100:
                print("ready", flush=True)
            try:
                await asyncio.sleep(chance.random() / 200)
            finally:
                holders.remove(lock)

    async def visit(client):
        while len(tokens) < 600:
            task = asyncio.create_task(take(client))
            await asyncio.wait([task], timeout=chance.choice([0.01, 0.3, 5]) * chance.random())
            task.cancel()
            [outcome] = await asyncio.gather(task, return_exceptions=True)
            assert outcome is None or isinstance(outcome, asyncio.CancelledError), repr(outcome)

    await asyncio.gather(*(visit(clients[number % 2]) for number in range(120)))
    assert tokens == sorted(set(tokens))
    await until(lambda: not threads())
    assert [each async for each in clients[0].keys.list("contended")] == []
