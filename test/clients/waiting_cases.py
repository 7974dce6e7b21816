"""Waits that another thread, a timeout or a canceled task ends, and clients in other processes."""

import asyncio
import gc
import inspect
import itertools
import math
import multiprocessing
import pickle
import select
import signal
import sys
import threading
import typing
import weakref
from unittest import mock

import surfstore
from support import cancel, failure, raises, serve, silent_server, threads, until
from surfstore import aio


async def test_closes_a_watch_from_another_thread():
    address, requests = silent_server()
    watch = surfstore.connect(address).keys.watch("k")
    reading = asyncio.create_task(asyncio.to_thread(list, watch))
    await until(lambda: requests)
    watch.close()
    assert await reading == []
    await until(lambda: not requests)


def test_has_watches_that_are_generators():
    watch = surfstore.connect().keys.watch("generator/", progress=True)
    assert inspect.isgenerator(watch) and isinstance(watch, surfstore.Watch) and iter(watch) is watch
    assert watch.send(None).type == "progress"
    raises(KeyError, watch.throw, KeyError())
    assert inspect.getgeneratorstate(watch) == inspect.GEN_CLOSED
    watch.close()
    raises(ValueError, watch.throw, ValueError())
    assert weakref.ref(surfstore.connect().keys.watch("k"))() is None


def test_lets_a_signal_handler_close_a_watch_and_then_write():
    client = surfstore.connect()
    watch = client.keys.watch("signal/")
    signal.signal(signal.SIGALRM, lambda *_: (watch.close(), client.keys.set("handled", "v")))
    signal.setitimer(signal.ITIMER_REAL, 0.2)
    assert (list(watch), client.keys.get("handled")) == ([], "v")


def test_continues_a_watch_after_its_timeout():
    client = surfstore.connect()
    with client.keys.watch("timeout/", timeout=0) as watch:
        raises(surfstore.DeadlineError, next, watch)
        for value in "ab":
            client.keys.set("timeout/k", value)
            assert next(watch).entry.text == value
    assert list(watch) == []
    raises(surfstore.DeadlineError, next, surfstore.connect(silent_server()[0]).keys.watch("k", timeout=0.2))


def test_passes_a_client_to_spawned_processes():
    client = surfstore.connect()
    client.keys.set("spawned/0", "v")
    with multiprocessing.get_context("spawn").Pool(2) as pool:
        pool.starmap(client.keys.set, [(f"spawned/{number}", "v") for number in range(1, 9)])
    client.keys.set("spawned/9", "v")
    assert len(list(pickle.loads(pickle.dumps(client)).keys.list("spawned/"))) == 10
    assert asyncio.run(pickle.loads(pickle.dumps(aio.connect().files)).read("none")) is None
    assert asyncio.run(pickle.loads(pickle.dumps(aio.connect())).keys.get("spawned/9")) == "v"


def test_has_every_call_under_asyncio_too():
    def members(owner):
        found = {name: getattr(owner, name) for name in dir(owner) if name[0] != "_"}
        return {
            name: callable(each)
            and [(p.name, p.default) for p in inspect.signature(each).parameters.values()]
            for name, each in found.items()
        }

    plain, client = surfstore.connect(), aio.connect()
    with plain.lock("same") as lock, plain.lease(10) as lease:
        ours = [client, client.keys, client.files, aio.Lock(lock), aio.Lease(lease)]
        assert list(map(members, ours)) == list(map(members, [plain, plain.keys, plain.files, lock, lease]))


async def test_can_be_replaced_by_a_mock():
    keys = mock.create_autospec(aio.Keys, instance=True)
    keys.get.return_value = "v"
    assert await keys.get("k", timeout=1) == "v"
    raises(TypeError, lambda: keys.get("k", unknown=1).send(None))
    assert all(hasattr(aio.Files, name) for name in dir(surfstore.Files) if name[0] != "_")


def test_has_methods_whose_annotations_can_be_resolved():
    assert not inspect.iscoroutinefunction(inspect.unwrap(surfstore.Keys.get))
    assert list(inspect.signature(surfstore.Keys.get).parameters)[:2] == ["self", "key"]
    # Python 3.9 cannot evaluate a union that is written with ``|``.
    if sys.version_info >= (3, 10):
        for method in (surfstore.Keys.get, surfstore.Files.read, aio.Keys.get):
            assert "at" in typing.get_type_hints(method)


async def test_answers_after_a_burst_of_canceled_calls():
    client = aio.connect()
    for seconds in (0.01, 0.02, 0.05, 0.1) * 3:
        calls = asyncio.gather(*(client.keys.get("burst") for _ in range(300)))
        await failure(asyncio.wait_for(calls, seconds))
    assert await client.keys.get("burst") is None


def test_does_not_poll_while_a_watch_with_a_timeout_is_quiet():
    address = str(surfstore.connect()._connection._servers[0])
    watch = surfstore.connect([address, silent_server()[0]]).keys.watch("quiet/", progress=True, timeout=1)
    next(watch)
    with mock.patch("select.poll", wraps=select.poll) as poll:
        raises(surfstore.DeadlineError, next, watch)
    assert 0 < poll.call_count < 15


async def test_ends_the_call_of_a_canceled_task():
    address, requests = silent_server()
    client = aio.connect(address, timeout=math.inf)
    watch = client.keys.watch("k")
    for call in (client.keys.set("k", "v"), client.lock("k"), client.files.open("f"), watch.__anext__()):
        task = asyncio.create_task(call)
        await until(lambda: requests)
        await cancel(task)
        await until(lambda: not requests and not threads() and len(asyncio.all_tasks()) == 1)
    assert [change async for change in watch] == []


async def test_leaves_the_queue_of_a_lock_when_the_task_is_canceled():
    plain, client = surfstore.connect(), aio.connect()
    async with client.lock("queue", ttl=3600) as lock:
        waits = [asyncio.create_task(each) for each in (client.lock("queue", ttl=3600), lock.wait_lost())]
        await until(lambda: len(list(plain.keys.list("queue/"))) == 2)
        await asyncio.gather(*map(cancel, waits))
        await until(lambda: len(list(plain.keys.list("queue/"))) == 1)
    assert list(plain.keys.list("queue")) == []


async def test_leaves_no_lock_held_wherever_the_task_is_canceled():
    plain, client = surfstore.connect(), aio.connect()
    transport = client._plain._connection.transport
    send = transport.send

    async def cancel_if_due():
        if threading.current_thread() is threading.main_thread() and next(countdown) == 0:
            task.cancel()
            await asyncio.sleep(0)

    async def canceling(*request):
        await cancel_if_due()
        answer = await send(*request)
        await cancel_if_due()
        return answer

    async def block():
        async with client.lock("late", ttl=3600):
            pass

    async def release():
        await (await client.lock("late", ttl=3600)).release()

    await block()
    transport.send = canceling
    # Before and after each of the four requests.
    for use, position in itertools.product((block, release), range(8)):
        countdown, task = itertools.count(position, -1), asyncio.create_task(use())
        assert await failure(task) is asyncio.CancelledError
        await until(lambda: not list(plain.keys.list("late")) and not threads())


async def test_releases_the_place_of_a_waiter_whose_loop_was_closed():
    def abandon():
        loop = asyncio.new_event_loop()
        loop.set_exception_handler(lambda *_: None)
        task = loop.create_task(aio.connect().lock("abandoned", ttl=3600))
        loop.run_until_complete(until(lambda: len(list(plain.keys.list("abandoned/"))) == 2))
        loop.close()
        assert not task.done()

    plain = surfstore.connect()
    with plain.lock("abandoned"):
        await asyncio.to_thread(abandon)
        gc.collect()
        await until(lambda: len(list(plain.keys.list("abandoned/"))) == 1)


async def test_lets_the_functions_of_the_token_and_of_update_block_beside_the_loop():
    def through_loop(result):
        return asyncio.run_coroutine_threadsafe(asyncio.sleep(0, result), loop).result()

    loop, client = asyncio.get_running_loop(), aio.connect(token=lambda: through_loop(""))
    assert await client.keys.update("beside", lambda _: through_loop("v")) == "v"


def test_keeps_the_two_kinds_of_call_apart_when_one_runs_inside_the_other():
    async def inner():
        await failure(asyncio.wait_for(aio.connect(silent_server()[0], timeout=math.inf).keys.get("k"), 0.1))
        watches.append(plain.keys.watch("nested", progress=True))
        return next(watches[0]).type

    plain, watches = surfstore.connect(), []
    plain.keys.update("nested", lambda _: asyncio.run(inner()))
    assert next(watches[0]).entry.text == "progress"


async def test_works_on_a_loop_that_cannot_watch_sockets():
    loop = asyncio.get_running_loop()
    loop.add_reader = loop.add_writer = mock.Mock(side_effect=NotImplementedError)
    assert await aio.connect().keys.get("unwatched") is None


async def test_answers_many_calls_beside_many_waiting_watches():
    client = aio.connect()
    waits = asyncio.gather(*(client.keys.watch("many/end").__anext__() for _ in range(80)))
    await asyncio.gather(*(client.keys.set(f"many/{number}", "v") for number in range(200)))
    await asyncio.to_thread(surfstore.connect().keys.set, "many/end", "v")
    assert {change.name for change in await waits} == {"many/end"}
    assert len([entry async for entry in client.keys.list("many/")]) == 201


def answering_server():
    """Also returns the server's sockets."""
    sockets, result = set(), b'{"keys": [{"name": "k", "revision": 1, "value": "v"}]}'
    return serve(lambda each: sockets.add(each.connection) or each.reply(result)), sockets


async def test_closes_an_idle_connection_without_a_further_call():
    address, sockets = answering_server()
    plain = surfstore.connect(address)
    await aio.Client(plain).keys.entry("k")
    # Like the renewal of a lease, this request is awaited by no task.
    plain.keys.entry("k")
    await until(lambda: all(each.fileno() < 0 for each in sockets))


async def test_frees_the_connection_of_a_dropped_client_without_the_loop():
    address, sockets = answering_server()
    await aio.connect(address).keys.entry("k")
    while any(each.fileno() >= 0 for each in sockets):
        gc.collect()


async def test_receives_a_signal_after_many_requests_beside_a_blocked_loop():
    plain, received = surfstore.connect(answering_server()[0]), asyncio.Event()
    await aio.Client(plain).keys.entry("k")
    asyncio.get_running_loop().add_signal_handler(signal.SIGUSR1, received.set)
    for _ in range(1000):
        plain.keys.entry("k")
    signal.raise_signal(signal.SIGUSR1)
    await received.wait()


async def test_reports_a_loss_on_the_event_loop():
    losses = asyncio.Queue()
    async with aio.connect() as client:
        await client.lease(60, on_lost=lambda: losses.put(threading.current_thread()))
    assert await losses.get() is threading.current_thread()
