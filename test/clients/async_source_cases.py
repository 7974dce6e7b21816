"""Under asyncio too, a file equals its source after files.write, or else the old version stays."""

import asyncio
import contextvars
import io
import os
import signal
import subprocess
import sys
import tempfile
import threading
from unittest import mock

import surfstore
from support import cancel, failure, until
from surfstore import aio

client = aio.connect()
#: Half of the content is one line, and the other half has short lines.
LARGE = b"x" * 750_000 + b"".join(b"%d\n" % number for number in range(120_000))


class Device(io.BytesIO):
    """After ``trouble_at`` bytes, its asynchronous read fails once, or waits until it is told to go on."""

    def __init__(self, data, trouble_at=None, fails=False):
        super().__init__(data)
        self.trouble_at, self.fails = trouble_at, fails
        self.stalled, self.goes_on = asyncio.Event(), asyncio.Event()

    async def take(self, size):
        if self.trouble_at is not None and self.tell() >= self.trouble_at:
            self.trouble_at = None
            if self.fails:
                raise OSError("broken")
            self.stalled.set()
            await self.goes_on.wait()
        return self.read(size)


class Upload:
    """Has the members of Starlette's UploadFile."""

    def __init__(self, file):
        self.file = file

    async def read(self, size=-1):
        return await self.file.take(size)

    async def seek(self, offset):
        self.file.seek(offset)


def feeding(reader, device):
    """Passes the content of the device to a stream, as a connection would."""

    async def feed():
        try:
            while part := await device.take(50_000):
                reader.feed_data(part)
            reader.feed_eof()
        except OSError as error:
            reader.set_exception(error)

    device.feeder = asyncio.create_task(feed())
    return reader


async def generator(device):
    while part := await device.take(1_000):
        yield part


#: Whether a source can seek, and how to make one that reads from a device.
SOURCES = {
    "uploaded file": (True, Upload),
    "stream": (False, lambda device: feeding(asyncio.StreamReader(), device)),
    "generator": (False, generator),
}


async def stores(source, data, **options):
    await client.files.write("async", source, **options)
    assert await client.files.read("async") == data


async def check_sources(sources):
    for kind, (can_seek, make) in sources.items():
        print(kind)
        for data in (LARGE, b"small"):
            await stores(make(Device(data)), data)
        if not can_seek:
            assert await failure(client.files.write("async", make(Device(b"")))) is ValueError
        await stores(make(Device(b"")), b"", size=None if can_seek else 0)
        for trouble in ("conflict", "failure", "cancellation"):
            await stores("old", b"old")
            device = Device(LARGE, None if trouble == "conflict" else 1_200_000, trouble == "failure")
            source = make(device)
            with mock.patch("surfstore._async_source.claim", wraps=surfstore._source.claim) as claim:
                write = asyncio.create_task(client.files.write("async", source, if_revision=0))
                if trouble == "cancellation":
                    await until(lambda: device.stalled.is_set() and claim.called)  # noqa: B023
                    write.cancel()
                    device.goes_on.set()
                expected = {"conflict": surfstore.ConflictError, "failure": OSError}
                assert await failure(write) is expected.get(trouble, asyncio.CancelledError), trouble
            assert await client.files.read("async") == b"old"
            if can_seek:
                await stores(source, LARGE)
            else:
                assert await failure(client.files.write("async", source)) is ValueError


async def test_every_kind_of_asynchronous_source_is_stored_whole_or_not_at_all():
    await check_sources(SOURCES)


async def test_reads_the_output_of_a_process_and_small_parts_in_blocks():
    async def lines():
        part = bytearray()
        for line in LARGE.splitlines(keepends=True):
            part[:] = line
            yield part

    script = "import sys; sys.stdout.buffer.write(b'x' * 750_000 + b'1\\n' * 200_000)"
    process = await asyncio.create_subprocess_exec(sys.executable, "-c", script, stdout=subprocess.PIPE)
    read = surfstore._async_source.AsyncSource._read_block
    with mock.patch(
        "surfstore._async_source.AsyncSource._read_block", autospec=True, side_effect=read
    ) as step:
        await stores(process.stdout, b"x" * 750_000 + b"1\n" * 200_000)
        await stores(lines(), LARGE)
    assert step.call_count < 200 and await process.wait() == 0


async def test_an_asynchronous_file_is_stored_again_only_after_it_was_rewound():
    source = Upload(Device(b"text"))
    await stores(source, b"text")
    assert await failure(client.files.write("async", source)) is ValueError
    await source.seek(1)
    await stores(source, b"ext")
    source = Upload(Device(b"text"))
    await source.read()
    assert await failure(client.files.write("async", source)) is ValueError


async def test_a_file_with_an_iteration_of_its_own_is_iterated():
    class Upper(Upload):
        async def __aiter__(self):
            yield (await self.read()).upper()

    class Pages:
        async def read(self, page):
            return b"page" if page == 0 else b""

        async def __aiter__(self):
            yield await self.read(0)

    await stores(Upper(Device(b"text")), b"TEXT")
    await stores(Pages(), b"page")


async def test_a_generator_keeps_its_context_between_its_parts():
    variable = contextvars.ContextVar("variable")

    async def parts():
        token = variable.set(LARGE)
        yield variable.get()
        yield variable.get()
        variable.reset(token)

    await stores(parts(), LARGE * 2)


async def test_a_canceled_write_closes_a_generator_that_holds_a_lock():
    async def locked():
        async with client.lock("of-async-generator", ttl=3600):
            while True:
                yield LARGE

    async def stall(*_):
        uploading.set()
        await asyncio.Future()

    source, uploading = locked(), asyncio.Event()
    with mock.patch("surfstore._blocks.Upload._put_all", stall):
        task = asyncio.create_task(client.files.write("async", source))
        await uploading.wait()
        await cancel(task)
    assert source.ag_frame is None or source.ag_running
    await (await client.lock("of-async-generator")).release()


async def test_a_stored_file_that_is_empty_is_copied_under_asyncio():
    await client.files.write("empty", "")
    await stores(await client.files.open("empty"), b"")


async def test_concurrent_writes_may_share_an_empty_stream():
    empty = asyncio.StreamReader()
    empty.feed_eof()
    assert all(
        await asyncio.gather(*(client.files.write(f"empty-{each}", empty, size=0) for each in range(10)))
    )


async def test_an_asynchronous_file_that_is_truncated_during_the_write_is_refused():
    with tempfile.NamedTemporaryFile(buffering=0) as file:

        class Rotated:
            name, fileno = file.name, staticmethod(file.fileno)

            async def read(self, size):
                file.truncate(100_000)
                return file.read(size)

        file.write(LARGE)
        file.seek(0)
        assert await failure(client.files.write("async", Rotated())) is surfstore.RefusedError


async def test_a_canceled_write_leaves_a_blocking_pipe_free():
    for mode, buffering in (("rb", -1), ("rb", 0), ("r", -1)):
        reading, writing = os.pipe()
        with open(reading, mode, buffering) as source:
            task = asyncio.create_task(client.files.write("async", source))
            await asyncio.to_thread(os.write, writing, b"line\n" * 100_000)
            await cancel(task)
        assert await failure(asyncio.to_thread(os.write, writing, b"more")) is BrokenPipeError
        with subprocess.Popen(["seq", "100000"], stdout=subprocess.PIPE, text=mode == "r") as process:
            await stores(process.stdout, b"".join(b"%d\n" % each for each in range(1, 100_001)))


async def test_a_blocking_generator_stays_in_one_thread_beside_the_loop():
    loop, seen = asyncio.get_running_loop(), set()

    def parts():
        for _ in range(3):
            seen.add(threading.current_thread())
            yield asyncio.run_coroutine_threadsafe(asyncio.sleep(0.1, LARGE), loop).result()

    await stores(parts(), LARGE * 3)
    assert len(seen) == 1


def test_ctrl_c_ends_a_write_from_standard_input_cleanly():
    for source in ("sys.stdin.buffer", "sys.stdin"):
        script = f"""
import asyncio, signal, sys, surfstore.aio
signal.signal(signal.SIGINT, signal.default_int_handler)
asyncio.run(surfstore.aio.connect().files.write("async", {source}))"""
        with subprocess.Popen([sys.executable, "-c", script], stdin=subprocess.PIPE) as process:
            process.stdin.write(b"line\n" * 100_000 + b"part")
            process.stdin.flush()
            process.send_signal(signal.SIGINT)
            assert process.wait() == -signal.SIGINT, source


async def test_stores_all_of_an_asynchronous_source_or_nothing():
    content, stalled = os.urandom(200_000), asyncio.Event()
    await client.files.write("original", content)
    async with client.files.open("original") as file:
        await client.files.write("copy", file)

    async def stall():
        yield b"part"
        stalled.set()
        await asyncio.Future()

    source = stall()
    task = asyncio.create_task(client.files.write("copy", source))
    await stalled.wait()
    await cancel(task)
    assert await failure(client.files.write("copy", source)) is ValueError
    assert await client.files.read("copy") == content

    ended = stall()
    await ended.aclose()
    assert await failure(client.files.write("copy", ended)) is ValueError
    stalled.clear()
    task = asyncio.create_task(client.files.write("copy", stall()))
    await stalled.wait()
    await client.close()
    assert await failure(task) is surfstore.ClosedError
