"""Servers and proxies that are frozen, slow or broken."""

import functools
import hashlib
import json
import os
import signal
import socket
import threading
import time
from unittest import mock

import surfstore
from support import raises, serve
from surfstore import aio

BLOCK = b"x" * 25
#: One answer that suits every call.
RESULT = json.dumps(
    {
        "keys": [{"name": "k", "revision": 1, "value": "v"}],
        "files": [
            {"name": "f", "revision": 1, "version": 1, "hashlist": [hashlib.sha256(BLOCK).hexdigest()]}
        ],
        **{"clientId": "1", "applied": True, "revision": 1, "stored": []},
    }
).encode()


def server(path=None, answer=None):
    return serve(lambda each: answer(each) if path and each.path.startswith(path) else each.reply(RESULT))


def trickle(body, request):
    request.reply(b"", length=len(body))
    for byte in body:
        time.sleep(0.1)
        request.wfile.write(bytes([byte]))


def test_a_frozen_server_leaves_time_for_the_others():
    with socket.create_server(("127.0.0.1", 0)) as frozen:
        addresses = [f"127.0.0.1:{frozen.getsockname()[1]}", server(), server()]
        assert surfstore.connect(addresses, timeout=3).keys.get("k") == "v"


def test_a_slow_server_is_not_taken_for_a_frozen_one():
    addresses = [server("/records", lambda each: time.sleep(1.6) or each.reply(RESULT)) for _ in range(3)]
    assert surfstore.connect(addresses, timeout=3).keys.get("k") == "v"


def test_the_timeout_ends_a_slow_answer():
    client = surfstore.connect(server("/records", functools.partial(trickle, RESULT)), timeout=0.5)
    raises(surfstore.DeadlineError, client.keys.get, "k")


def test_the_default_timeout_ends_a_trickle():
    with mock.patch("surfstore._connection._TIMEOUT_SECONDS", 0.5):
        client = surfstore.connect(server("/records", functools.partial(trickle, RESULT)))
        raises(surfstore.DeadlineError, client.keys.get, "k")


def test_a_block_that_makes_progress_outlasts_the_timeout():
    client = surfstore.connect(server("/blocks/", functools.partial(trickle, BLOCK)), timeout=2)
    assert client.files.read("f") == BLOCK


def test_a_connection_that_a_proxy_has_closed_costs_no_retry():
    sockets = set()
    client = surfstore.connect(server("/", lambda each: sockets.add(each.connection) or each.reply(RESULT)))
    client.keys.get("k")
    for each in list(sockets):
        each.shutdown(socket.SHUT_RDWR)
    with mock.patch.object(client._connection, "pause", side_effect=AssertionError):
        client.keys.set("k", "v")


def test_a_child_makes_its_own_ssl_context():
    client = surfstore.connect(f"https://{server()}")
    transport = client._connection.transport
    inherited = transport._tls_context()
    if os.fork() == 0:
        raises(surfstore.DeadlineError, client.keys.get, "k", timeout=0)
        os._exit(transport._tls_context() is inherited)
    assert os.wait()[1] == 0
    assert transport._tls_context() is inherited


def test_the_exception_of_a_signal_handler_ends_a_call():
    own = TimeoutError("timed out")

    def handler(*_):
        raise own

    address = serve(lambda _: signal.pthread_kill(threading.main_thread().ident, signal.SIGALRM))
    for each in (handler, functools.partial(handler, "wrapped")):
        signal.signal(signal.SIGALRM, each)
        assert raises(TimeoutError, surfstore.connect(address, timeout=10).keys.get, "k") is own


def test_a_traceback_shows_only_the_failure():
    client = surfstore.connect(server("/sessions", lambda each: each.reply(b"notAllowed: no", 403)))
    assert raises(surfstore.DeniedError, client.keys.set, "k", "v").__context__ is None


def test_a_deadline_error_has_the_answer_of_each_server():
    full = serve(lambda each: each.reply(b"overloaded: the state takes too much", 503))
    client = surfstore.connect([full, serve(lambda each: each.reply(b"", 502))], timeout=1)
    error = raises(surfstore.DeadlineError, client.keys.get, "k")
    assert error.code == "overloaded" and "too much" in str(error) and "502" in str(error), error


def test_a_write_is_repeated_after_a_timeout_of_a_proxy_or_a_refused_session():
    answers = [(RESULT, 200), (b"", 524), (b"staleRequest: old", 409), (b"requestReused: other", 409)]
    client = surfstore.connect(server("/transactions", lambda each: each.reply(*answers.pop())))
    assert client.keys.set("k", "v") == 1


def test_a_login_page_does_not_count_as_a_stored_block():
    path = f"/blocks/{hashlib.sha256(BLOCK).hexdigest()}"
    client = surfstore.connect(server(path, lambda each: each.reply(b"<html>")), timeout=0.5)
    raises(surfstore.DeadlineError, client.files.write, "f", BLOCK)


def test_a_write_is_in_doubt_if_its_answer_ends_early():
    for beginning in (b"HTTP/1.1 200 OK\r\nContent-Ty", b'HTTP/1.1 200 OK\r\n\r\n{"applied"'):

        def cut(request, beginning=beginning):
            request.wfile.write(beginning)
            request.close_connection = True

        client = surfstore.connect(server("/transactions", cut), timeout=1)
        assert raises(surfstore.Error, client.keys.set, "k", "v").may_have_applied


def raw_server(*parts, closes=False):
    """Answers each read with these bytes. Also returns the connections of those reads."""
    sockets = set()

    def answer(request):
        sockets.add(request.connection)
        request.connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        for part in parts:
            request.wfile.write(part)
        request.close_connection = closes

    return server("/records", answer), sockets


def test_reads_each_form_of_answer_that_a_proxy_may_send():
    length = b"Content-Length: %d\r\n\r\n%s" % (len(RESULT), RESULT)
    chunks = b"A;x=y\r\n%s\r\n%x\r\n%s\r\n0\r\n" % (RESULT[:10], len(RESULT) - 10, RESULT[10:])
    for answer, stays_open in {
        b"HTTP/1.1 200 OK\r\nTransfer-Encoding: Chunked\r\n\r\n" + chunks + b"Trailer: 1\r\n\r\n": True,
        b"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200\r\nX-Content-Length: 1\r\n" + length: True,
        b"HTTP/1.1 200 OK\n" + length.replace(b"\r", b""): True,
        b"HTTP/1.1 200 OK\r\nconnection: Close\r\n" + length: False,
        b"HTTP/1.0 200 OK\r\n\r\n" + RESULT: False,
    }.items():
        for parts in ([answer], [bytes([each]) for each in answer]):
            address, sockets = raw_server(*parts, closes=not stays_open)
            client = surfstore.connect(address)
            with mock.patch.object(client._connection, "pause", side_effect=AssertionError(answer)):
                assert [client.keys.get("k") for _ in range(3)] == ["v"] * 3
            # The discovery of the members may take the first connection.
            assert (len(sockets) < 3) == stays_open, answer


def test_says_what_is_wrong_with_an_answer():
    for answer, reason in {
        b"SSH-2.0-OpenSSH\r\n": "not HTTP",
        b"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n{}": "incomplete",
        b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\n{}\r\n": "incomplete",
        b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\n{}\r\n0\r\n\r\n": "invalid chunk",
        b"HTTP/1.1 200 OK\r\nX: " + b"x" * 300_000: "too long",
    }.items():
        client = surfstore.connect(raw_server(answer, closes=True)[0])
        with mock.patch.object(client._connection, "_log_retry", side_effect=surfstore.Error) as log_retry:
            raises(surfstore.Error, client.keys.get, "k")
        assert reason in str(log_retry.call_args.args[1]), answer[:80]


async def test_a_frozen_server_leaves_time_for_the_others_under_asyncio():
    with socket.create_server(("127.0.0.1", 0)) as frozen:
        addresses = [f"127.0.0.1:{frozen.getsockname()[1]}", server(), server()]
        assert await aio.connect(addresses, timeout=3).keys.get("k") == "v"


def test_a_lease_outlasts_an_address_that_is_silent_for_half_of_its_time_to_live():
    renewed, silent_until = threading.Event(), []

    def answer(request):
        if request.path == "/leases/renew-many":
            silent_until.append(time.monotonic() + 2.5)
            if time.monotonic() < silent_until[0]:
                request.rfile.read()
                return
            renewed.set()
        request.reply(b'{"clientId": "1", "id": "1", "ended": []}')

    lease = surfstore.connect(serve(answer)).lease(5)
    assert not lease.wait_lost(5) and renewed.is_set()
