"""What many locks cost a client, and what delays or endangers their renewals."""

import asyncio
import collections
import contextlib
import itertools
import logging
import os
import socket
import subprocess
import sys
import threading
import time
from unittest import mock

import surfstore
from support import cancel, failure, raises, silent_server, threads, until
from surfstore import aio
from surfstore._driver import driver, run

CROWD = 1000


class Watched:
    """Counts a client's requests and the threads of the process.

    ``before`` can delay or fail a request, and ``detour`` sends it to another address.
    """

    def __init__(self, **options):
        self.plain = surfstore.connect(**options)
        self.client, self.requests, self.threads = aio.Client(self.plain), collections.Counter(), 0
        self.before = self.detour = None
        transport = self.plain._connection.transport
        send = transport.send

        async def counting(server, request, *rest):
            self.requests[request.split(" ")[1]] += 1
            self.threads = max(self.threads, threading.active_count())
            if before := self.before:
                await driver.get().call(lambda: before(request.split(" ")[1]))
            return await send(self.detour or server, request, *rest)

        transport.send = counting

    async def more(self, path, count):
        goal = self.requests[path] + count
        await until(lambda: self.requests[path] >= goal)


def names(prefix):
    with surfstore.connect() as client:
        return [each.name for each in client.keys.list(prefix)]


def no_threads():
    return mock.patch.object(threading.Thread, "start", side_effect=RuntimeError("can't start new thread"))


async def test_opens_few_connections_for_many_files_at_once():
    contents = {f"many/{number}": os.urandom(16 * 64 * 1024) for number in range(20)}
    async with aio.connect() as client:
        await asyncio.gather(*itertools.starmap(client.files.write, contents.items()))
        assert await asyncio.gather(*map(client.files.read, contents)) == list(contents.values())
        assert len(client._plain._connection.transport._idle) <= 64 + len(contents)


async def test_serves_a_crowd_of_tasks_on_one_lock_with_few_threads():
    watched, served, inside = Watched(), [], []

    async def take(client, number):
        async with client.lock("crowd") as lock:
            inside.append(number)
            await asyncio.sleep(0)
            served.append((number, lock.revision, lock.fence[1]["key"]))
            assert inside == [number]
            inside.clear()

    async with watched.client.lock("unrelated") as unrelated:
        tasks = asyncio.gather(*(take(watched.client, number) for number in range(CROWD)))
        await until(lambda: len(served) > 100)
        asked_at = len(served)
        await take(aio.connect(), -1)
        await tasks
        assert unrelated.is_held
    numbers, tokens, keys = map(list, zip(*served))
    assert numbers.index(-1) < asked_at + 100 < CROWD
    assert [each for each in numbers if each >= 32] == list(range(32, CROWD))
    assert tokens == sorted(set(tokens)) and len(set(keys)) == CROWD + 1
    assert watched.threads <= 100 and sum(watched.requests.values()) < 10 * CROWD, vars(watched)
    await until(lambda: not names("crowd") and not threads())


async def test_renews_a_crowd_of_locks_together():
    watched = Watched()
    locks = await asyncio.gather(*(watched.client.lock(f"many-{number}") for number in range(CROWD)))
    waits = asyncio.gather(*(lock.wait_lost() for lock in locks))
    began, before = time.monotonic(), watched.requests["/leases/renew-many"]
    await until(lambda: min(lock._held._renewal.sent_at for lock in locks) > began)
    assert watched.requests["/leases/renew-many"] - before < 10
    assert all(await asyncio.gather(*(lock.release() for lock in locks))) and all(await waits)
    assert watched.threads <= 100, watched.threads
    await until(lambda: not names("many-") and not threads())


async def test_takes_and_releases_a_free_lock_with_three_writes_and_two_reads():
    watched = Watched()
    await watched.client.keys.delete("free")
    watched.requests.clear()
    assert watched.plain.lock("free", ttl=3600).release()
    async with watched.client.lock("free", ttl=3600) as lock:
        assert names("free") == [each["key"] for each in lock.fence]
    paths = ["/leases/grant", "/feed", "/transactions", "/records", "/leases/revoke"]
    assert watched.requests == dict.fromkeys(paths, 2)
    assert names("free") == []


async def test_yields_a_lock_to_a_contender_that_has_queued_between_its_listing_and_its_transaction():
    def queue_first(path):
        if path == "/transactions":
            watched.before = None
            other.keys.set(f"overtaken/{int(lease.id):x}", "", lease=lease)

    watched, other = Watched(), surfstore.connect()
    lease, watched.before = other.lease(3600), queue_first
    wait = asyncio.create_task(watched.client.lock("overtaken"))
    # The listing, its verification, and two requests that follow the predecessor.
    await watched.more("/feed", 4)
    assert not wait.done() and other.keys.entry("overtaken") is None and len(names("overtaken/")) == 2
    revision = other.keys.set("overtaken", "first", if_revision=0, lease=lease)
    lease.revoke()
    assert (await wait).revision > revision


def test_keeps_a_free_lock_after_an_unrelated_write_between_its_listing_and_its_transaction():
    watched, other = Watched(), surfstore.connect()
    watched.before = lambda path: path == "/transactions" and other.keys.set("elsewhere", "")
    assert watched.plain.lock("verified", ttl=3600).release()
    assert (watched.requests["/feed"], watched.requests["/transactions"]) == (2, 1)


def test_never_takes_the_name_ahead_of_its_turn_if_it_may_not_wait():
    watched = Watched()
    assert watched.plain.lock("once", ttl=3600, timeout=0).release()
    assert watched.requests["/transactions"] == 2


def test_reports_at_its_release_that_the_key_of_a_lock_was_replaced():
    client = surfstore.connect()
    lock = client.lock("replaced", ttl=3600)
    client.keys.set("replaced", "other")
    assert not lock.release() and names("replaced") == ["replaced"]


async def test_starts_no_thread_for_a_call_under_asyncio():
    # The lookup of a name would take a thread.
    port = surfstore.connect()._connection._servers[0].port
    client, content = aio.connect(f"127.0.0.1:{port}"), os.urandom(2_000_000)

    async def parts():
        yield content

    async def use(name):
        async with client.lock("unthreaded") as lock, client.lease(60) as lease:
            await client.keys.set(name, "v", lock=lock, lease=lease)
            assert await client.keys.get(name) == "v" and await client.keys.watch(name).__anext__()
            assert [each async for each in client.keys.list(name)]
        assert await (await client.lock(name)).release()
        await client.files.write(name, content)
        await client.files.write(name, parts())
        await client.files.write(name, await client.files.open(name))
        assert await client.files.read(name) == content

    # This lease keeps the client's threads for renewals running.
    await client.lease(3600)
    with mock.patch.object(threading.Thread, "start", side_effect=AssertionError) as start:
        await asyncio.gather(*(use(f"unthreaded-{each}") for each in range(4)))
        await client.close()
    start.assert_not_called()


async def test_renews_a_lock_beside_a_blocked_loop():
    watched = Watched()
    async with watched.client.lock("blocked", ttl=3) as lock:
        while watched.requests["/leases/renew-many"] < 8:
            assert lock.is_held
            time.sleep(0.01)
        await watched.client.keys.set("fenced", "", lock=lock)


async def test_gives_up_a_place_in_the_queue_of_the_client():
    watched = Watched()
    async with watched.client.lock("local"):
        waits = [asyncio.create_task(watched.client.lock("local")) for _ in range(100)]
        await until(lambda: len(names("local/")) == 33)
        assert await failure(watched.client.lock("local", ttl=0)) is ValueError
        await asyncio.gather(*map(cancel, waits[:99]))
    assert await (await waits[99]).release()
    assert watched.requests["/leases/grant"] == 34


async def test_reports_an_outage_to_a_waiter_in_the_queue_of_the_client():
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        client = aio.connect(f"127.0.0.1:{unused.getsockname()[1]}")
        waits = [asyncio.create_task(client.lock("k")) for _ in range(32)]
        await asyncio.sleep(0)
        late = [client.lock("k", timeout=0.1), client.lock("other", timeout=1), client.lease(5, timeout=1)]
        assert await asyncio.gather(*map(failure, late)) == [surfstore.DeadlineError] * 3
        await client.close()
        assert set(await asyncio.gather(*map(failure, waits))) == {surfstore.ClosedError}


async def test_takes_and_releases_many_free_locks_over_a_slow_link():
    watched = Watched()
    watched.before = lambda _: time.sleep(0.1)
    locks = await asyncio.gather(*(watched.client.lock(f"slow-{each}", timeout=2) for each in range(120)))
    assert all(await asyncio.gather(*(lock.release(timeout=2) for lock in locks)))


async def test_gives_up_releases_that_wait_for_their_turn_in_an_outage():
    watched, recovered = Watched(), threading.Event()
    locks = await asyncio.gather(*(watched.client.lock(f"waiting-{each}", ttl=3600) for each in range(17)))
    watched.before = lambda _: recovered.wait()
    releases = [asyncio.create_task(lock.release()) for lock in locks[:16]]
    await asyncio.sleep(0)
    assert await failure(locks[16].release(timeout=0.1)) is surfstore.DeadlineError
    recovered.set()
    assert all(await asyncio.gather(*releases))
    await until(lambda: not names("waiting-"))


def test_finishes_the_revocations_of_canceled_tasks_before_it_exits():
    script = f"""
import asyncio, sys, time, surfstore._workers
surfstore._workers._EXIT_SECONDS = 60
sys.path.append({os.path.dirname(__file__)!r})
from crowd_cases import Watched, until
watched, held = Watched(), []
async def hold(number):
    async with watched.client.lock(f"exiting-{{number}}", ttl=3600):
        held.append(number)
        await asyncio.Future()
async def main():
    tasks = [asyncio.create_task(hold(number)) for number in range(300)]
    await until(lambda: len(held) == len(tasks))
    watched.before = lambda _: time.sleep(0.03)
asyncio.run(main())"""
    subprocess.run([sys.executable, "-c", script], check=True)
    assert names("exiting-") == []


async def test_releases_a_lock_although_no_thread_can_start():
    client, lost = aio.connect(), asyncio.Event()
    locks = [await client.lock(f"threadless-{each}", ttl=3600) for each in range(2)]
    lease = await client.lease(3600, on_lost=lost.set)
    with no_threads():
        async with locks[0]:
            pass
        assert await locks[1].release() and not await lease.wait_lost(0)
        assert names("threadless-") == []
        await client.close()
        await lost.wait()


def test_keeps_no_lock_that_it_cannot_renew():
    client = surfstore.connect()
    with no_threads():
        raises(RuntimeError, client.lock, "unrenewable", ttl=3600)
    assert names("unrenewable") == [] and client.lock("unrenewable", timeout=0).release()


async def test_renews_beside_a_blocked_on_lost_and_an_unanswered_renewal():
    watched, blocked, for_ever = Watched(), threading.Event(), threading.Event().wait
    lost = watched.plain.lease(3, on_lost=lambda: blocked.set() or for_ever())
    run(surfstore.connect()._connection.write("/leases/revoke", {"id": lost.id}, None))
    watched.plain.lock("dropped", ttl=3)
    await until(blocked.is_set)
    hangs = [for_ever]
    watched.before = lambda path: path == "/leases/renew-many" and hangs and hangs.pop()()
    await watched.more("/leases/renew-many", 8)
    assert len(names("dropped")) == 2


async def test_reports_losses_beside_a_blocked_handler_of_the_log():
    class Blocked(logging.Handler):
        def handle(self, record):
            if "is lost" in record.getMessage():
                threading.Event().wait()

    logging.getLogger("surfstore").addHandler(Blocked())
    watched, lost = Watched(), []
    for ttl in (1, 1, 2):
        watched.plain.lease(ttl, on_lost=lambda: lost.append(True))
    watched.before = lambda _: threading.Event().wait()
    await until(lambda: len(lost) == 3)


def test_keeps_its_queue_sound_wherever_ctrl_c_interrupts_a_waiter():
    def interrupt(frame, _event, _argument):
        if os.path.basename(frame.f_code.co_filename) in ("_gate.py", "_keeper.py") and not next(countdown):
            raise KeyboardInterrupt

    client = surfstore.connect()
    gate = client._keepers.current().queue_for("interrupted")
    for position in range(12):
        countdown = itertools.count(position, -1)
        sys.settrace(interrupt)
        with contextlib.suppress(KeyboardInterrupt):
            client.lock("interrupted")
        sys.settrace(None)
        assert not gate._inside and not gate._waiting, position
        client.transact([{"key": name, "delete": True} for name in [*names("interrupted"), "none"]])


def test_releases_a_lock_while_the_interpreter_ends():
    script = """
import surfstore
def rows():
    with surfstore.connect().lock("finalized", ttl=3600):
        yield
suspended = rows()
next(suspended)"""
    subprocess.run([sys.executable, "-c", script], check=True)
    assert names("finalized") == []


async def test_keeps_a_lock_whose_keys_cannot_be_read():
    def refuse():
        raise surfstore.RefusedError("refused")

    watched, answers = Watched(), threading.Event()
    lock = await watched.client.lock("unread", ttl=3)
    for trouble in (refuse, answers.wait):
        watched.before = lambda path, trouble=trouble: path == "/records" and trouble()
        await watched.more("/leases/renew-many", 6)
        assert lock.is_held
    await watched.client.keys.delete("unread")
    answers.set()
    assert await lock.wait_lost()


async def test_leaves_a_block_within_the_timeout_of_the_client_in_an_outage():
    watched = Watched()
    lock, other = watched.plain.lock("outage-1", ttl=3600), await watched.client.lock("outage-2", ttl=3600)
    [watched.detour] = surfstore.connect(silent_server()[0])._connection._servers
    watched.plain._connection.timeout = 0.1
    with lock:
        pass
    async with other:
        pass
    watched.detour = None
    await until(lambda: not names("outage-"))


def test_renews_the_locks_of_a_forked_child():
    watched = Watched()
    with watched.plain.lock("of-parent", ttl=3) as inherited:
        if os.fork() == 0:
            with watched.plain.lock("of-child", ttl=3) as lock:
                inherited.wait_lost()
                os._exit(0 if not lock.wait_lost(1) and lock.release() else 1)
        assert os.wait()[1] == 0 and inherited.is_held
