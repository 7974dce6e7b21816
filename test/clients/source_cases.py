"""After files.write, the file equals the source, or the call has failed and the old version stays."""

import codecs
import gc
import gzip
import io
import itertools
import os
import subprocess
import tempfile
import urllib.request
import weakref
from unittest import mock

import surfstore
from support import raises, serve

client = surfstore.connect()
folder = tempfile.TemporaryDirectory()
LARGE = os.urandom(1_500_000)


def path_of(data):
    with tempfile.NamedTemporaryFile(dir=folder.name, delete=False) as file:
        file.write(data)
    return file.name


def filled(make, data):
    file = make()
    file.write(data)
    file.seek(0)
    return file


def failing(file, fail_at):
    """Gives a file the I/O error of a broken device."""
    read, offsets = file.read, itertools.count(0, 65_536)

    def fail(size):
        if next(offsets) >= fail_at:
            raise OSError("broken")
        return read(size)

    if fail_at is not None:
        file.read = fail
    return file


def pipe(data, fail_at=None):
    return failing(subprocess.Popen(["cat", path_of(data)], stdout=subprocess.PIPE).stdout, fail_at)


def response(data, fail_at=None):
    def answer(request):
        request.close_connection = True
        request.reply(data[:fail_at], length=len(data))

    return urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{serve(answer)}")


def generator(data, fail_at=None):
    for at in range(0, len(data), 50_000):
        if fail_at is not None and at >= fail_at:
            raise OSError("broken")
        yield data[at : at + 50_000]


def zipped(data, fail_at=None):
    return gzip.compress(data, 0)[: 5 if fail_at == 0 else fail_at]


class Reader:
    """Has no hash, no weak reference and no position, and its reads are short."""

    __slots__ = ("file",)
    __hash__ = None

    def __init__(self, data, fail_at=None):
        self.file = failing(io.BytesIO(data), fail_at)

    def read(self, size):
        return self.file.read(size - 1)


#: Whether a source can seek, and how to make one that fails after about ``at`` bytes, unless that is None.
SOURCES = {
    "file": (True, lambda data, at: failing(io.BufferedReader(io.FileIO(path_of(data))), at)),
    "temporary file": (True, lambda data, at: failing(filled(tempfile.NamedTemporaryFile, data), at)),
    "spooled file": (True, lambda data, at: failing(filled(tempfile.SpooledTemporaryFile, data), at)),
    "buffer": (True, lambda data, at: failing(io.BytesIO(data), at)),
    "gzip file": (True, lambda data, at: gzip.GzipFile(path_of(zipped(data, at)))),
    "gzip file on a pipe": (False, lambda data, at: gzip.GzipFile(fileobj=pipe(zipped(data, at)))),
    "pipe of a child": (False, pipe),
    "HTTP response": (False, response),
    "generator": (False, generator),
    "map": (False, lambda data, at: map(bytes, generator(data, at))),
    "reader": (False, Reader),
}


def stores(source, data, **options):
    client.files.write("source", source, **options)
    assert client.files.read("source") == data


def fails(kind, source, **options):
    revision = client.files.write("source", "old")
    error = raises(kind, client.files.write, "source", source, **options)
    assert client.files.entry("source").revision == revision
    return str(error)


def conflict(source):
    fails(surfstore.ConflictError, source, if_revision=0)


def outage(source):
    """The cluster is lost after the first MiB has been read."""
    with mock.patch("surfstore._blocks.Upload._stored", side_effect=surfstore.DeadlineError):
        raises(surfstore.DeadlineError, client.files.write, "source", source)


def test_every_kind_of_source_is_stored_whole_or_not_at_all():
    for kind, (can_seek, make) in SOURCES.items():
        print(kind)
        for data in (LARGE, b"small"):
            stores(make(data, None), data)
        if can_seek or kind == "HTTP response":
            stores(make(b"", None), b"")
        else:
            fails(ValueError, make(b"", None))
            stores(make(b"", None), b"", size=0)
        for fail, data in ((conflict, LARGE), (outage, LARGE), (outage, bytes(3_000_000))):
            source = make(data, None)
            fail(source)
            if can_seek:
                stores(source, data)
            else:
                fails(ValueError, source)
                fails(ValueError, source)
        for fail_at in (0, 1_200_000):
            source = make(LARGE, fail_at)
            fails((OSError, EOFError, surfstore.RefusedError), source)
            fails((OSError, EOFError, ValueError), source)


def test_only_a_seekable_file_or_a_list_is_accepted_after_a_failed_write():
    class Rows:
        def __iter__(self):
            yield LARGE

    for fail in (conflict, outage):
        reader, rows, file, parts = Reader(LARGE), Rows(), io.BytesIO(LARGE), [LARGE]
        for source in (rows, rows, reader):
            stores(source, LARGE)
        for source in (reader, rows):
            reader.file.seek(0)
            fail(source)
            reader.file.seek(0)
            assert "give each write a new source" in fails(ValueError, source, size=0)
        for source in (file, parts):
            fail(source)
            stores(source, LARGE)


def test_a_source_is_stored_from_its_middle():
    for can_seek, make in SOURCES.values():
        source = make(LARGE, None)
        head = source.read(7) if hasattr(source, "read") else next(source)
        if can_seek:
            outage(source)
        stores(source, LARGE[len(head) :])


def test_a_wrapper_with_a_position_of_its_own_is_not_rewound():
    class Limited:
        file, left = io.BytesIO(LARGE), 1000

        def read(self, size):
            data = self.file.read(min(size, self.left))
            self.left -= len(data)
            return data

        def __getattr__(self, name):
            return getattr(self.file, name)

    decoded = codecs.getreader("utf-8")(io.BytesIO(b"line\n" * 1000))
    decoded.readline()
    for source in (Limited(), decoded):
        conflict(source)
        fails(ValueError, source)


def test_a_file_that_cannot_return_to_its_start_is_refused():
    members = io.BytesIO(zipped(b"first") + zipped(LARGE))
    members.seek(len(zipped(b"first")))
    with open(path_of(b"header\nrow\n")) as text:
        next(text)
        for source in (gzip.GzipFile(fileobj=members), text):
            conflict(source)
            fails(ValueError, source)


def test_an_incomplete_response_is_refused_through_wrappers():
    closed = response(b"text")
    closed.close()
    cut = [
        wrap(response(b"x" * 300_000, 100_000)) for wrap in (lambda x: x, io.TextIOWrapper, io.BufferedReader)
    ]
    for source in (*cut, closed):
        fails(surfstore.RefusedError, source)


def test_a_source_at_its_end_is_refused():
    for make in (tempfile.NamedTemporaryFile, tempfile.SpooledTemporaryFile, lambda mode: io.StringIO()):
        with make(mode="w+") as file:
            file.write("text")
            assert "call seek(0), or for an empty file pass b''" in fails(ValueError, file)
            file.seek(0)
            stores(file, b"text")
    packed = io.BytesIO()
    packed.write(zipped(b"text"))
    fails(ValueError, gzip.GzipFile(fileobj=packed))
    for source in (generator(b"text"), iter([b"text"]), pipe(b"text"), response(b"text")):
        list(source)
        fails(ValueError, source)
    raises(ValueError, client.transact, iter([]))


def test_a_stored_file_that_is_empty_is_copied():
    client.files.write("empty", [])
    stores(client.files.open("empty"), b"")


def test_a_source_that_may_be_incomplete_is_refused():
    assert "after 4 bytes" in fails(ValueError, generator(b"text"), size=300_000)
    stores(generator(b"text"), b"text", size=1)
    skipping = map(bytes.fromhex, ["no", "21"])
    fails(ValueError, skipping)
    fails(ValueError, skipping)


def test_a_failed_write_closes_a_generator_that_holds_a_lock():
    def locked():
        with client.lock("of-generator", ttl=3600):
            yield from generator(LARGE)

    source = locked()
    outage(source)
    assert client.keys.entry("of-generator") is None


def test_a_pause_of_a_nonblocking_pipe_is_not_its_end():
    for mode in ("r", "rb"):
        reading, writing = os.pipe()
        os.set_blocking(reading, False)
        with open(reading, mode) as source:
            os.write(writing, b"a part")
            fails((TypeError, BlockingIOError), source)
            os.close(writing)
            fails(ValueError, source)


def test_a_file_that_is_truncated_during_the_write_is_refused():
    class Rotated(io.FileIO):
        def read(self, size):
            self.truncate(100_000)
            return super().read(size)

    fails(surfstore.RefusedError, Rotated(path_of(LARGE), "r+"))


def test_a_source_that_the_program_has_dropped_is_freed():
    source = Reader(b"text")
    file = weakref.ref(source.file)
    conflict(source)
    del source
    gc.collect()
    stores("next", b"next")
    assert file() is None
