"""Runs one job (see job.ts) through our Python client, its asyncio form, python-etcd3 or aiohttp."""

import asyncio
import itertools
import json
import os
import ssl
import sys
import time

JOB = json.loads(sys.argv[1])
FEATURE, TLS, ADDRESSES = JOB["feature"], JOB.get("tls", {}), JOB["addresses"]
VALUE = (json.dumps({"name": "service", "url": "/api?id=1", "tags": ["a"]}) * JOB["bytes"])[: JOB["bytes"]]
LISTED = [f"listed/{at}" for at in range(100 if FEATURE == "list" else 0)]
WARM_UP_SECONDS = 0.3


def expect(is_right):
    if not is_right:
        raise SystemExit("the answer is wrong")


def ours(key):
    import surfstore

    client = surfstore.connect(",".join(ADDRESSES), ca=TLS.get("ca"), token=TLS.get("token"))
    keys = client.keys
    for name in LISTED:
        keys.set(name, VALUE)
    revision = keys.set(key, VALUE)
    changes = keys.watch(key, exact=True)
    if FEATURE == "watch":
        next(changes)

    def swap():
        nonlocal revision
        revision = keys.set(key, VALUE, if_revision=revision)

    def file():
        client.files.write(key, os.urandom(JOB["bytes"]))
        expect(len(client.files.read(key)) == JOB["bytes"])

    return {
        "set": lambda: keys.set(key, VALUE),
        "get": lambda: expect(keys.get(key) == VALUE),
        "list": lambda: expect(len(list(keys.list("listed/"))) == len(LISTED)),
        "swap": swap,
        "watch": lambda: (keys.set(key, VALUE), next(changes)),
        "file": file,
        "lease": lambda: client.lease(10).revoke(),
        "lock": lambda: client.lock(f"locks/{key}").release(),
    }[FEATURE]


def python_etcd3(key):
    import etcd3

    host, port = ADDRESSES[0].rsplit(":", 1)
    client = etcd3.client(
        host, port, ca_cert=TLS.get("ca"), cert_cert=TLS.get("cert"), cert_key=TLS.get("key")
    )
    for name in LISTED:
        client.put(name, VALUE)
    revision = client.put(key, VALUE).header.revision
    changes = client.watch(key)[0] if FEATURE == "watch" else None

    def swap():
        nonlocal revision
        steps = client.transactions
        applied, responses = client.transaction([steps.mod(key) == revision], [steps.put(key, VALUE)], [])
        expect(applied)
        revision = responses[0].response_put.header.revision

    def lock():
        with client.lock(key, ttl=10):
            pass

    return {
        "set": lambda: client.put(key, VALUE),
        "get": lambda: expect(client.get(key)[0].decode() == VALUE),
        "list": lambda: expect(
            len([value.decode() for value, _ in client.get_prefix("listed/")]) == len(LISTED)
        ),
        "swap": swap,
        "watch": lambda: (client.put(key, VALUE), next(changes)),
        "lease": lambda: client.lease(10).revoke(),
        "lock": lock,
    }[FEATURE]


async def ours_async(names):
    from surfstore import aio

    client = aio.connect(",".join(ADDRESSES), ca=TLS.get("ca"), token=TLS.get("token"))
    keys = client.keys
    for name in LISTED:
        await keys.set(name, VALUE)

    async def prepare(key):
        revision = await keys.set(key, VALUE)
        changes = keys.watch(key, exact=True)
        if FEATURE == "watch":
            await changes.__anext__()

        async def step():
            nonlocal revision
            if FEATURE == "get":
                expect(await keys.get(key) == VALUE)
            elif FEATURE == "list":
                expect(len([entry async for entry in keys.list("listed/")]) == len(LISTED))
            elif FEATURE == "swap":
                revision = await keys.set(key, VALUE, if_revision=revision)
            elif FEATURE == "file":
                await client.files.write(key, os.urandom(JOB["bytes"]))
                expect(len(await client.files.read(key)) == JOB["bytes"])
            elif FEATURE in ("lease", "lock"):
                async with client.lease(10) if FEATURE == "lease" else client.lock(f"locks/{key}"):
                    pass
            else:
                await keys.set(key, VALUE)
                if FEATURE == "watch":
                    await changes.__anext__()

        return step

    return [await prepare(key) for key in names]


async def aiohttp_on_ours(names):
    """The requests that our client makes, without its retries and request ids."""
    import aiohttp

    session = aiohttp.ClientSession(
        f"{'https' if TLS else 'http'}://{ADDRESSES[0]}",
        connector=aiohttp.TCPConnector(ssl=ssl.create_default_context(cafile=TLS["ca"]) if TLS else False),
        headers={"Authorization": f"Bearer {TLS['token']}"} if TLS else None,
        raise_for_status=True,
    )

    async def post(path, body):
        async with session.post(path, json=body) as response:
            return await response.json()

    async def prepare(key):
        async def write():
            expect((await post("/transactions", {"steps": [{"key": key, "value": VALUE}]}))["applied"])

        async def read():
            expect((await post("/records", {"keys": [key]}))["keys"][0]["value"] == VALUE)

        await write()
        return read if FEATURE == "get" else write

    return [await prepare(key) for key in names]


async def rate_of(steps):
    async def repeat(is_done):
        began, counter = time.monotonic(), itertools.count(1)

        async def caller(step):
            await step()
            while not is_done(next(counter), time.monotonic() - began):
                await step()

        await asyncio.gather(*map(caller, steps))
        return (next(counter) - 1) / (time.monotonic() - began)

    if JOB["coldCalls"] > 0:
        return await repeat(lambda calls, _: calls >= JOB["coldCalls"])
    await repeat(lambda _, seconds: seconds >= WARM_UP_SECONDS)
    return await repeat(lambda _, seconds: seconds >= JOB["seconds"])


async def main():
    library = JOB["library"]
    if library in ("asyncio", "aiohttp"):
        prepare = ours_async if library == "asyncio" else aiohttp_on_ours
        steps = await prepare([f"key/{task}" for task in range(JOB["tasks"])])
    else:
        if JOB["tasks"] > 1:
            raise SystemExit("the blocking clients are measured with one task")
        call = (ours if library == "python" else python_etcd3)("key/0")

        async def step():
            call()

        steps = [step]
    print(await rate_of(steps), flush=True)
    # The watches and connections are still open.
    os._exit(0)


asyncio.run(main())
