"""The asynchronous sources of common libraries."""

import asyncio
import tempfile

import aiofiles
import aiohttp
from aiohttp import web
from async_source_cases import LARGE, check_sources, client, stores
from starlette.datastructures import UploadFile
from support import failure


def blocking(device):
    """A blocking file on the device, which the library reads in a thread."""
    loop = asyncio.get_running_loop()

    class File:
        seek, tell = device.seek, device.tell

        def read(self, size):
            return asyncio.run_coroutine_threadsafe(device.take(size), loop).result()

    return File()


async def test_the_files_of_aiofiles_and_starlette_are_stored_whole_or_not_at_all():
    def of_aiofiles(device):
        return aiofiles.threadpool.binary.AsyncBufferedReader(blocking(device), None, None)

    await check_sources({"aiofiles": (True, of_aiofiles)})
    await check_sources({"UploadFile": (True, lambda device: UploadFile(blocking(device)))})
    with tempfile.NamedTemporaryFile(buffering=0) as file:
        file.write(LARGE)
        for mode in ("rb", "r"):
            async with aiofiles.open(file.name, mode) as source:
                await stores(source, LARGE)


async def test_the_body_of_an_aiohttp_request_is_stored_whole_or_not_at_all():
    outcomes, began = asyncio.Queue(), asyncio.Event()

    async def upload(request):
        began.set()
        outcomes.put_nowait(await failure(client.files.write("async", request.content)))
        return web.Response()

    runner = web.ServerRunner(web.Server(upload))
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", 0).start()
    host, port = runner.addresses[0]
    async with aiohttp.ClientSession() as session:
        for data in (b"", b"", LARGE[:1_000_000]):
            await session.put(f"http://{host}:{port}", data=data)
            assert (await outcomes.get(), await client.files.read("async")) == (int, data)
    began.clear()
    _, writer = await asyncio.open_connection(host, port)
    writer.write(b"PUT / HTTP/1.1\r\nHost: localhost\r\nContent-Length: 100\r\n\r\na part")
    await began.wait()
    writer.close()
    assert issubclass(await outcomes.get(), ConnectionError)
    assert await client.files.read("async") == data
    await runner.cleanup()
