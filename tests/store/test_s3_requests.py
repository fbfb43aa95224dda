"""A part on S3 takes three requests, and is as safe as before. The store is a small server on loopback."""

from __future__ import annotations

import io
import signal
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from types import SimpleNamespace
from urllib.parse import unquote

import pyarrow as pa
import pytest

from bandits.errors import StoreError
from bandits.store.run_folder import RunFolder

pytestmark = pytest.mark.skipif(int(pa.__version__.partition(".")[0]) < 22, reason="Arrow uploads in three steps")

LOCK = "/lab/study/.lock"
PART = "/lab/study/log/cell=a/replications-000000-000001.parquet"


def read_chunks(stream) -> bytes:
    body = b""
    while size := int(stream.readline().split(b";")[0], 16):
        body += stream.read(size)
        stream.readline()
    while stream.readline().strip():
        pass
    return body


class Handler(BaseHTTPRequestHandler):
    """Stores, returns and deletes whole objects."""

    def answer(self) -> None:
        store = self.server
        path = unquote(self.path).partition("?")[0]
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if "chunked" in self.headers.get("Transfer-Encoding", ""):
            body = read_chunks(self.rfile)
        if "aws-chunked" in self.headers.get("Content-Encoding", ""):
            body = read_chunks(io.BytesIO(body))

        store.requests.append((self.command, path))
        is_known = self.command == "PUT" or path in store.objects
        data = store.objects.get(path, b"") if self.command in ("GET", "HEAD") else b""
        if self.command == "PUT":
            store.objects[path] = body
            store.after_put()
        elif self.command == "DELETE":
            store.objects.pop(path, None)

        self.send_response(200 if is_known else 404)
        self.send_header("Content-Length", str(len(data)))
        self.send_header("Connection", "close")
        self.end_headers()
        if self.command == "GET":
            self.wfile.write(data)

    do_GET = do_HEAD = do_PUT = do_DELETE = answer

    def log_message(self, *arguments) -> None:
        pass


@pytest.fixture
def store(monkeypatch):
    monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "true")
    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        vars(server).update(objects={}, requests=[], after_put=lambda: None)
        endpoint = f"endpoint_override=127.0.0.1:{server.server_port}&scheme=http&region=us-east-1"
        server.uri = f"s3://tester:dummy@lab/study?{endpoint}"
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield server
        server.shutdown()


def test_part_takes_three_requests(store):
    folder = RunFolder(store.uri)
    with folder.locked():
        store.requests.clear()
        folder.write_part("a", 0, 2, b"rows")

    assert store.requests == [("GET", LOCK), ("PUT", PART), ("GET", LOCK)]
    assert store.objects[PART] == b"rows"


def test_earlier_writer_leaves_the_later_writers_part_alone(store):
    earlier, later = RunFolder(store.uri), RunFolder(store.uri)
    with earlier.locked(), later.locked():
        later.write_part("a", 0, 2, b"later")
        with pytest.raises(StoreError, match="another process writes"):
            earlier.write_part("a", 0, 2, b"earlier")

    assert store.objects[PART] == b"later"


def test_part_is_withdrawn_if_another_writer_takes_over_meanwhile(store):
    folder = RunFolder(store.uri)
    with folder.locked():
        store.after_put = lambda: store.objects.update({LOCK: b"the token of a writer of release 0.9.0"})
        with pytest.raises(StoreError, match="another process writes"):
            folder.write_part("a", 0, 2, b"rows")

    assert PART not in store.objects


def test_removed_run_gets_no_part(store):
    folder = RunFolder(store.uri)
    with folder.locked():
        store.objects.clear()
        with pytest.raises(StoreError, match="was removed"):
            folder.write_part("a", 0, 2, b"rows")

    assert not store.objects


@pytest.mark.skipif(not hasattr(signal, "pthread_kill"), reason="needs POSIX signals")
def test_interrupt_during_an_upload_leaves_a_whole_file(store):
    folder = RunFolder(store.uri)
    open_stream = folder._fs.open_output_stream
    is_closed = threading.Event()

    class Stream:
        def __init__(self, *arguments, **options):
            self.stream = open_stream(*arguments, **options)

        def __enter__(self):
            return self

        def write(self, data):
            signal.pthread_kill(threading.main_thread().ident, signal.SIGINT)
            self.stream.write(data)

        def __exit__(self, *error):
            self.stream.close()
            is_closed.set()

    folder._fs = SimpleNamespace(type_name="s3", open_output_stream=Stream)
    with pytest.raises(KeyboardInterrupt):
        folder.write("run.json", b"whole")

    assert is_closed.wait(60)
    assert store.objects == {"/lab/study/run.json": b"whole"}


@pytest.mark.parametrize("command", ["export", "plot"])
def test_uri_of_a_table_or_figure_is_refused(bandits, tmp_path, command):
    refused = bandits(command, "run", "--out", "s3://lab/result")

    assert (refused.code, refused.err.count("\n")) == (2, 1)
    assert "expected a local path, got the URI s3://lab/result" in refused.err
    assert not list(tmp_path.iterdir())
