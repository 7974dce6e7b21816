"""Prints the seconds in which asyncio tasks take one lock, and the highest number of threads meanwhile."""

import asyncio
import sys
import threading
import time

from surfstore import aio


async def main(addresses: str, count: int, is_crowd: bool) -> None:
    threads = 0

    async def take() -> None:
        nonlocal threads
        async with client.lock("asyncio"):
            threads = max(threads, threading.active_count())

    async with aio.connect(addresses) as client:
        began = time.monotonic()
        for group in [range(count)] if is_crowd else [range(1)] * count:
            await asyncio.gather(*(take() for _ in group))
        print(time.monotonic() - began, threads)


asyncio.run(main(sys.argv[1], int(sys.argv[2]), sys.argv[3] == "true"))
