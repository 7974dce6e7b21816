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
