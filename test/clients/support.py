"""What the Python tests share. python.test.ts runs each function ``test_*`` in a process of its own."""

import asyncio
import http.server
import threading


def raises(kind, call, *args, **options):
    try:
        call(*args, **options)
    except kind as error:
        return error
    raise AssertionError(f"no {kind} was raised")


def serve(answer):
    """Starts an HTTP server that calls ``answer`` with each request, and returns its address."""

    class Handler(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_GET(self):
            self.rfile.read(int(self.headers.get("Content-Length", 0)))
            answer(self)

        do_POST = do_PUT = do_GET

        def reply(self, body, status=200, length=None):
            head = f"HTTP/1.1 {status} X\r\nContent-Length: {length or len(body)}\r\n\r\n"
            self.wfile.write(head.encode() + body)

    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    server.socket.listen(64)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return f"127.0.0.1:{server.server_port}"


def threads(name="surfstore"):
    return [each for each in threading.enumerate() if each.name.startswith(name)]


async def until(condition):
    while not condition():
        await asyncio.sleep(0.01)


async def failure(call):
    [outcome] = await asyncio.gather(call, return_exceptions=True)
    return type(outcome)


async def cancel(task):
    task.cancel()
    assert await failure(task) is asyncio.CancelledError


def silent_server():
    """Also returns the requests whose connections are still open."""
    requests = []

    def answer(request):
        requests.append(request)
        request.rfile.read()
        requests.remove(request)

    return serve(answer), requests
