"""A bucket that fails names its cause, and nothing is lost."""

import contextlib
import signal
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
from buckets import TIERED, cluster_with, reader, segments, wait_for_backup, wait_for_error, wait_until_tiered
from harness.processes import eventually, http
from harness.prometheus import expect_alerts

VALUES = [f"{number:06}".ljust(1000, "x").encode() for number in range(3000)]


def check_nothing_is_lost(cluster, cause):
    cluster.create_topic("events", config=TIERED)
    cluster.produce("events", VALUES)
    error = wait_for_error(cluster, cause)
    expect_alerts(cluster.http, "KlammBucketFails")
    assert segments(cluster, "events") == [0]
    assert [record.value() for record in cluster.consume("events")] == VALUES
    return error


def write_keys(folder, variables):
    folder.mkdir(exist_ok=True)
    for name, value in variables.items():
        (folder / name).write_text(f"{value}\r\n")
    return {"klamm.bucket.credentials.dir": folder}


def test_a_wrong_key_is_replaced_without_a_restart(tmp_path, seaweed):
    keys = write_keys(tmp_path / "keys", seaweed.variables | {"AWS_SECRET_ACCESS_KEY": "misspelled-secret"})
    cluster = cluster_with(tmp_path / "cluster", seaweed.create_bucket("keys"), settings=keys).start()
    error = check_nothing_is_lost(cluster, "does not accept the key")
    assert "misspelled-secret" not in error + cluster.nodes[0].output()
    write_keys(tmp_path / "keys", seaweed.variables)
    wait_until_tiered(cluster, "events")
    assert [record.value() for record in cluster.consume("events")] == VALUES


def test_a_missing_bucket(tmp_path, seaweed):
    cluster = cluster_with(tmp_path / "cluster", "s3://missing/a", env=seaweed.variables).start()
    check_nothing_is_lost(cluster, "the bucket does not exist")


def test_an_empty_secret(tmp_path):
    cluster = cluster_with(tmp_path / "cluster", "s3://any/a", settings=write_keys(tmp_path / "keys", {})).start()
    check_nothing_is_lost(cluster, "has no credentials")


class Unconditional(BaseHTTPRequestHandler):
    """An S3 that has no object, and accepts each write."""

    def answer(self, status):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.send_response(status)
        self.send_header("ETag", '"1"')
        self.send_header("Content-Length", "0")
        self.end_headers()

    def do_GET(self):
        self.answer(404)

    def do_PUT(self):
        self.server.written.append(self.path)
        self.answer(200)

    def log_message(self, *_):
        pass


def test_a_store_without_conditional_writes(tmp_path):
    with ThreadingHTTPServer(("127.0.0.1", 0), Unconditional) as server:
        server.written = []
        threading.Thread(target=server.serve_forever, daemon=True).start()
        env = {"AWS_ENDPOINT_URL": f"http://127.0.0.1:{server.server_port}"}
        check_nothing_is_lost(cluster_with(tmp_path, "s3://old/a", env=env).start(), "no conditional writes")
        assert set(server.written) == {"/old/a/cluster/probes/1"}
        server.shutdown()


def contents(folder):
    return {path: path.read_bytes() for path in folder.glob("cluster/**/*") if path.is_file()}


def test_a_prefix_of_another_cluster(tmp_path):
    first = cluster_with(tmp_path / "first", tmp_path / "lake").start()
    wait_for_backup(first)
    first.kill()
    before = contents(tmp_path / "lake")
    check_nothing_is_lost(cluster_with(tmp_path / "second", tmp_path / "lake").start(), "belongs to another cluster")
    assert contents(tmp_path / "lake") == before


def flip(path, position):
    data = bytearray(path.read_bytes())
    data[position] ^= 1
    path.write_bytes(data)


@pytest.mark.parametrize("position", [100, -20])
def test_a_damaged_object_is_named_and_not_skipped(tmp_path, position):
    cluster = cluster_with(tmp_path / "cluster", tmp_path / "lake", settings={"klamm.backup.enable": False}).start()
    cluster.create_topic("events", config=TIERED)
    cluster.produce("events", VALUES)
    wait_until_tiered(cluster, "events")
    cluster.kill()
    damaged = list(tmp_path.glob("lake/cluster/topics/*/0/*.records"))
    for path in damaged:
        flip(path, position)
    consumer = reader(cluster.start(), "events")
    error = wait_for_error(cluster, "is damaged")
    assert any(path.name in error for path in damaged)
    assert all(record.error() for record in consumer.consume(10, 1))
    for path in damaged:
        with contextlib.suppress(FileNotFoundError):  # the scrub replaces those whose records are still local
            flip(path, position)
    assert (
        eventually("the first record is read", lambda: [r for r in consumer.consume(1, 1) if not r.error()])[0].offset()
        == 0
    )


def test_an_emptied_bucket_is_filled_again(tmp_path):
    cluster = cluster_with(tmp_path / "cluster", tmp_path / "lake").start()
    cluster.create_topic("events")
    cluster.produce("events", VALUES)
    wait_for_backup(cluster)
    (tmp_path / "lake").rename(tmp_path / "gone")
    eventually("the records are uploaded", lambda: list(tmp_path.glob("lake/cluster/topics/*/0/*.records")))
    eventually("the metadata is uploaded", (tmp_path / "lake/cluster/metadata").exists)
    wait_for_backup(cluster)
    cluster.kill()
    restored = cluster_with(tmp_path / "restored", source=tmp_path / "lake").start()
    assert [record.value() for record in restored.consume("events")] == VALUES


def test_a_restore_without_a_backup_waits(tmp_path):
    cluster = cluster_with(tmp_path / "cluster", source=tmp_path / "misspelled")
    cluster.nodes[0].start()
    wait_for_error(cluster, "misspelled has no backup")
    assert http("GET", f"{cluster.http[0]}/readyz")[0] == 503
    assert not (tmp_path / "misspelled").exists()


def test_a_store_that_hangs(tmp_path, seaweed):
    cluster = cluster_with(tmp_path / "cluster", seaweed.create_bucket("hangs"), env=seaweed.variables).start()
    wait_for_backup(cluster)
    seaweed.signal(signal.SIGSTOP)
    try:
        check_nothing_is_lost(cluster, "has not answered")
    finally:
        seaweed.signal(signal.SIGCONT)
    wait_until_tiered(cluster, "events")
    eventually("the status is good", lambda: http("GET", f"{cluster.http[0]}/bucketz")[0] == 200)
