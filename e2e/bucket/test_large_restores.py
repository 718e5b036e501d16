"""A restored cluster while it copies its source, and what it says of its restore."""

import json
import os
import threading
import time

import pytest
from buckets import KEEPS_HISTORY, QUICK, cluster_with, configure, metric, stop, values, wait_for_backup, wait_for_error
from confluent_kafka import TopicPartition
from harness import eventually, http, klamm, ports
from harness.nodes import Member, Node, lines
from harness.prometheus import expect_alerts
from sink_helpers import Proxy

OLD = [b"old %05d " % number * 100 for number in range(12_000)]


def filled(tmp_path, url, **options):
    cluster = cluster_with(tmp_path / "first", url, **options).start()
    cluster.create_topic("events")
    cluster.produce("events", OLD)
    wait_for_backup(cluster)
    return cluster


def status(cluster):
    return json.loads(klamm("cluster", "restore-status", "-b", cluster.bootstrap, "-o", "json", check=False).stdout)


def wait_until_restored(cluster):
    eventually("the restore ends", lambda: metric(cluster.http[0], "klamm_restoring") == 0)


def without_oldest_records(seaweed, is_open):
    """A proxy that refuses server-side copies, and the upload of the first record until `is_open` is set."""

    def decide(request, forward):
        if "x-amz-copy-source" in request.headers or (OLD[0] in request.body and not is_open.is_set()):
            return 403, b"<Error><Code>AccessDenied</Code></Error>"
        return forward()

    return Proxy(seaweed.variables["AWS_ENDPOINT_URL"], decide)


def test_the_store_copies_the_objects(tmp_path, seaweed):
    url = seaweed.create_bucket("copies")
    stop(filled(tmp_path, f"{url}/first", env=seaweed.variables))

    restored = cluster_with(tmp_path / "second", f"{url}/second", f"{url}/first", env=seaweed.variables).start()
    wait_until_restored(restored)
    passed = metric(restored.http[0], "klamm_bucket_downloaded_bytes_total")
    assert passed < sum(map(len, OLD)) / 5

    for key in seaweed.keys("copies", "first/"):
        seaweed.client().delete_object(Bucket="copies", Key=key)
    assert values(restored, "events") == OLD
    klamm("backup", "verify", f"{url}/second", env=os.environ | seaweed.variables)


@pytest.mark.long
def test_a_restored_cluster_has_a_backup_during_its_copy(tmp_path, seaweed):
    url = seaweed.create_bucket("early")
    stop(filled(tmp_path, f"{url}/first", env=seaweed.variables))

    with without_oldest_records(seaweed, threading.Event()) as proxy:
        options = {"env": seaweed.variables | {"AWS_ENDPOINT_URL": proxy.url}, "settings": KEEPS_HISTORY}
        second = cluster_with(tmp_path / "second", f"{url}/second", f"{url}/first", **options).start()
        progress = eventually("most is copied", lambda: (now := status(second))["remainingBytes"] < 2e6 and now)
        assert progress["totalBytes"] == pytest.approx(sum(map(len, OLD)), rel=0.05)
        assert progress["remainingSeconds"] > 0
        assert metric(second.http[0], "klamm_restore_remaining_bytes") > 0

        second.produce("events", ["new"])
        wait_for_backup(second)
        klamm("topics", "restore", "events", "--as", "twin", "-b", second.bootstrap)
        assert values(second, "twin") == [*OLD, b"new"]

        wait_for_backup(second)
        assert metric(second.http[0], "klamm_restoring") == 1
        second.kill()

    klamm("backup", "verify", f"{url}/second", env=os.environ | seaweed.variables)
    third = cluster_with(tmp_path / "third", f"{url}/third", f"{url}/second", env=seaweed.variables).start()
    wait_until_restored(third)
    assert values(third, "events") == values(third, "twin") == [*OLD, b"new"]

    seaweed.client().delete_object(Bucket="early", Key="first/cluster/identity")
    late = cluster_with(tmp_path / "late", source=f"{url}/second", env=seaweed.variables)
    late.nodes[0].start()
    wait_for_error(late, f"the backup in {url}/first, from which its cluster was restored, does not exist")


@pytest.mark.long
def test_a_restore_that_outlives_its_point_names_its_loss(tmp_path, seaweed):
    lake = tmp_path / "lake"
    source = filled(tmp_path, lake, settings={"klamm.backup.history.ms": 15_000})
    is_open = threading.Event()

    with without_oldest_records(seaweed, is_open) as proxy:
        env = seaweed.variables | {"AWS_ENDPOINT_URL": proxy.url}
        restored = cluster_with(tmp_path / "second", seaweed.create_bucket("outlived"), lake, env=env).start()
        wait_for_error(restored, "403")

        admin = source.admin()
        [deletion] = admin.delete_records([TopicPartition("events", 0, len(OLD))]).values()
        deletion.result()
        eventually("the source has deleted its objects", lambda: not list(lake.glob("**/*.records")))
        is_open.set()
        wait_until_restored(restored)
        wait_for_backup(restored)

        kept = values(restored, "events")
        lost = len(OLD) - len(kept)
        assert kept == OLD[lost:]

        restored.kill()
        wait_for_error(restored.start(), f"offsets 0 to {lost - 1} of events-0")
        expect_alerts(restored.http, "KlammRestoreIncomplete")

        configure(restored, {"klamm.restore.url": ""}).kill()
        assert status(restored.start())["loss"] is None


@pytest.mark.long
def test_a_topic_that_is_deleted_during_the_copy_keeps_the_source_in_use(tmp_path, seaweed):
    url = seaweed.create_bucket("uncopied")
    stop(filled(tmp_path, f"{url}/first", env=seaweed.variables))

    with without_oldest_records(seaweed, threading.Event()) as proxy:
        options = {"env": seaweed.variables | {"AWS_ENDPOINT_URL": proxy.url}, "settings": KEEPS_HISTORY}
        second = cluster_with(tmp_path / "second", f"{url}/second", f"{url}/first", **options).start()
        wait_for_backup(second)
        klamm("topics", "delete", "events", "-b", second.bootstrap)

        assert "events was deleted" in eventually("the status names it", lambda: status(second)["uncopied"])
        assert metric(second.http[0], "klamm_restoring") == 1
        expect_alerts(second.http, "KlammRestoreIncomplete")

        verify = ["backup", "verify", f"{url}/second"]
        klamm(*verify, env=os.environ | seaweed.variables)
        seaweed.client().delete_object(Bucket="uncopied", Key="first/cluster/identity")
        assert "never copied" in klamm(*verify, env=os.environ | seaweed.variables, check=False).stdout

        stop(configure(second, {"klamm.backup.history.ms": 0}))
        wait_until_restored(second.start())


def register(cluster, kind):
    code, body = http("POST", f"{cluster.registry}/subjects/{kind}/versions", {"schema": f'"{kind}"'})
    assert code == 200, body
    return body["id"]


def test_a_restore_skips_schema_ids_and_happens_only_once(tmp_path):
    lake = tmp_path / "lake"
    source = cluster_with(tmp_path / "first", lake, registry=True).start()
    assert register(source, "int") == 1
    wait_for_backup(source)
    stop(source)

    restored = cluster_with(tmp_path / "second", source=lake, registry=True).start()
    assert [register(restored, kind) for kind in ("int", "long")] == [1, 100_002]
    assert status(restored)["ignored"] is None

    stop(configure(restored, {"klamm.restore.time": f"@{time.time_ns() // 10**6}"}))
    assert register(restored.start(), "string") == 100_003
    assert "already restored" in status(restored)["ignored"]


def test_a_separate_controller_is_ready_before_the_brokers_of_its_restore(tmp_path):
    stop(filled(tmp_path, tmp_path / "lake"))
    clients, controllers, *pages = ports(4)
    members = [Member(1, controllers=controllers), Member(2, clients)]
    settings = QUICK | {"klamm.restore.url": tmp_path / "lake", "klamm.bucket.url": tmp_path / "own"}

    def start(number, page):
        node = Node(tmp_path / f"node-{number}", number)
        node.configure(members, lines(settings | {"klamm.http.listener": f"127.0.0.1:{page}"}))
        node.format()
        node.start()
        node.wait_until("it is ready", lambda: http("GET", f"http://127.0.0.1:{page}/readyz")[0] == 200)

    start(1, pages[0])
    start(2, pages[1])
    eventually("the restore ends", lambda: metric(f"http://127.0.0.1:{pages[0]}", "klamm_restoring") == 0)

    [topic] = json.loads(klamm("backup", "describe", tmp_path / "own", "-o", "json").stdout)["topics"]
    assert topic["offsets"] == len(OLD)
