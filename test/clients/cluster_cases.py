"""Forks, and the values and arguments that only Python has."""

import atexit
import dataclasses
import enum
import logging
import logging.handlers
import os
import queue
import signal
import sys
import threading
from unittest import mock

import surfstore
from support import raises

client = surfstore.connect()


def test_a_child_releases_nothing_of_its_parent():
    lock, lease = client.lock("parent", ttl=600), client.lease(600)
    atexit.register(lock.release)
    atexit.register(lease.revoke)
    if os.fork() == 0:
        client.keys.set("by-child", "", lock=lock, lease=lease)
        sys.exit(0 if client.lock("child").release() else 1)
    assert os.wait()[1] == 0
    raises(surfstore.ConflictError, client.lock, "parent", timeout=0)
    client.keys.set("by-parent", "", lock=lock, lease=lease)


def test_a_child_does_not_report_the_loss_of_an_inherited_lease():
    parent = os.getpid()
    lease = client.lease(600, on_lost=lambda: os.getpid() == parent or os._exit(1))
    if os.fork() == 0:
        lease._renewal.sent_at -= 600
        # The alarm ends a wait that would last for ever.
        signal.alarm(20)
        assert lease.wait_lost()
        os._exit(threading.active_count() - 1)
    assert os.wait()[1] == 0
    assert lease.revoke()


def test_a_value_that_would_change_is_refused():
    for number in (1798894783123456789, 2**53 + 1, -(2**60), 2**80, 10**23, 10**400):
        for step in ({"key": "n", "value": {"ns": (number,)}}, {"file": "n", "hashlist": [number]}):
            assert "JSON text" in str(raises(ValueError, client.transact, [step]))
    assert client.keys.get("n") is None
    raises(ValueError, client.transact, [{"key": "n", "value": {1: "a", "1": "b"}}])
    for number in (2**53, 2**53 + 2, 10**18, 1798894783123456800, 10**21, 1e300, True):
        client.transact([{"key": "n", "value": {1: number}}])
        assert client.keys.get_json("n") == {"1": number}


def test_a_member_of_an_enum_names_a_lock_by_its_value():
    class Name(str, enum.Enum):
        A = "enum"

    with client.lock(Name.A):
        assert len(list(client.keys.list("enum/"))) == 1


def test_connect_checks_its_timeout():
    assert surfstore.connect(timeout=None).keys.get("none") is None
    raises(TypeError, surfstore.connect, timeout="5")
    raises(ValueError, surfstore.connect, timeout=float("nan"))


def test_a_loss_is_logged():
    records = queue.Queue()
    logging.getLogger("surfstore").addHandler(logging.handlers.QueueHandler(records))
    client.lock("logged", ttl=3)
    client.keys.delete("logged")
    while "the lock 'logged' is lost" not in records.get(timeout=20).message:
        pass


def test_a_full_block_store_prevents_the_move_of_a_file_with_permissions():
    for name in ("full/private", "full/public"):
        client.files.write(name, "")
    client.files.write("full/.surfattributes", "\ufeff600 - - private\n644 - - public\n")
    full = surfstore.RefusedError()
    full.code = "blockStoreFull"
    with mock.patch("surfstore._blocks.Upload._put", side_effect=full):
        raises(surfstore.RefusedError, client.files.move, "full/private", "full/a")
        raises(surfstore.RefusedError, client.files.move, "full/public", "full/b")
    assert [each.name for each in client.files.list("full/")] == ["full/private", "full/public"]


def test_an_entry_that_is_not_utf8_refuses_only_its_text():
    client.keys.set("latin1", b"caf\xe9")
    [entry] = client.keys.list("latin1")
    assert "get_bytes()" in str(raises(surfstore.RefusedError, lambda: entry.text))
    assert entry.bytes == b"caf\xe9" and "latin1" in repr(entry)
    assert dataclasses.asdict(dataclasses.replace(entry, ttl=1))["bytes"] == b"caf\xe9"
    assert {entry} == {client.keys.entry("latin1"), next(client.keys.watch("latin1")).entry}


def test_update_passes_on_a_stop_iteration_of_its_callback():
    raises(StopIteration, client.keys.update, "exhausted", lambda _: next(iter([])))
    assert client.keys.get("exhausted") is None
