"""Uses the Python package of release 1.0, on the empty cluster that SURFSTORE_CLUSTER names."""

import io
import json
import tempfile

import surfstore


def refused(kind, call, *args, **options):
    try:
        call(*args, **options)
    except kind as error:
        return error
    raise AssertionError(f"{call} did not raise {kind}")


with surfstore.connect(note="program.py", timeout=60) as client:
    keys, files = client.keys, client.files

    first = keys.set("site/hours", json.dumps({"opens": 9}), if_revision=0)
    assert keys.get_json("site/hours") == {"opens": 9}
    keys.set("site/hours", b"\xff\x00", if_revision=first, ttl=3600)
    assert (keys.get_bytes("site/hours"), keys.entry("site/hours").ttl) == (b"\xff\x00", 3600)
    assert keys.get_json("site/hours", at=first) == {"opens": 9}
    assert [(each.author.kind, each.note) for each in keys.versions("site/hours")] == [("anonymous", "program.py")] * 2
    assert not refused(surfstore.ConflictError, keys.delete, "site/hours", if_revision=first).may_have_applied
    assert keys.update("site/count", lambda text: str(int(text or 0) + 1)) == "1"
    client.transact([{"key": "site/numbers", "value": [2**53, 0.1, True]}, {"key": "site/hours", "delete": True}])
    assert {each.name: each.json() for each in keys.list("site/")} == {"site/count": 1, "site/numbers": [2**53, 0.1, True]}

    watch = keys.watch("site/count", exact=True)
    assert next(watch).entry.text == "1"
    keys.delete("site/count")
    assert watch.send(None).type == "delete"
    watch.close()

    for content in ["ab", b"ab", ["a", b"b"], iter([b"ab"]), (part for part in "ab"), io.StringIO("ab")]:
        files.write("a", content, size=1)
        assert files.read("a") == b"ab"
    with tempfile.TemporaryFile() as source:
        source.write(b"header,body")
        source.seek(0)
        refused(surfstore.ConflictError, files.write, "a", source, if_revision=0)
        source.seek(7)
        files.write("a", source)
    files.move("a", "b")
    with files.open("b") as stored:
        assert stored.read() == b"body"
    refused(surfstore.NotFoundError, files.open, "a")

    with client.lock("locks/report", ttl=60) as lock:
        assert keys.set("report", "done", lock=lock) > lock.revision
        refused(surfstore.ConflictError, client.lock, "locks/report", timeout=0)
    assert not lock.is_held
    refused(surfstore.LockLostError, keys.set, "report", "late", lock=lock)
    with client.lease(60) as lease:
        keys.set("workers/1", "up", lease=lease)
        assert keys.entry("workers/1").lease == lease.id
    assert keys.get("workers/1") is None

refused(surfstore.ClosedError, keys.get, "report")
print("done")
