"""Deleted topics come back with their offsets: from the command line, the console and a Topic resource."""

import json
import re
from contextlib import suppress
from urllib.parse import urlencode

import mock_s3
import pytest
from buckets import KEEPS_HISTORY, cluster_with, commit, committed, values, wait_for_backup, wait_for_error
from confluent_kafka import OFFSET_INVALID, Producer
from harness import Process, Worker, http, ports, program
from harness.klamm import klamm
from harness.processes import eventually
from harness.prometheus import expect_alerts

VALUES = [b"%d" % number for number in range(10)]


@pytest.fixture
def shop(tmp_path):
    cluster = cluster_with(tmp_path, tmp_path / "lake", settings=KEEPS_HISTORY).start()
    cluster.create_topic("payments")
    cluster.produce("payments", VALUES)
    commit(cluster, "billing", "payments", [4])
    wait_for_backup(cluster)
    return cluster


def topics(cluster, *arguments):
    return json.loads(klamm("topics", *arguments, "-b", cluster.bootstrap, "-o", "json").stdout)


def refusal(cluster, *arguments):
    result = klamm(*arguments, "-b", cluster.bootstrap, check=False)
    assert result.returncode != 0, result.stdout
    return result.stderr


def recreate(cluster):
    topics(cluster, "delete", "payments")
    cluster.create_topic("payments")
    cluster.produce("payments", [b"meanwhile"])
    commit(cluster, "billing", "payments", [1])


def test_a_recreated_topic_is_replaced_and_stays_restorable(shop):
    commit(shop, "ahead", "payments", [99])
    assert "give a time" in refusal(shop, "topics", "restore", "payments", "--replace")
    recreate(shop)
    assert "--replace" in refusal(shop, "topics", "restore", "payments")

    replaced = topics(shop, "restore", "payments", "--replace")["replaced"]
    assert values(shop, "payments") == VALUES
    assert committed(shop, "billing", "payments") == [4]
    assert committed(shop, "ahead", "payments") == [10]

    deleted = topics(shop, "--deleted")
    assert [(one["id"] == replaced, one["cause"]) for one in deleted] == [(True, "replaced"), (False, "deleted")]
    assert "is a restored topic" in refusal(shop, "topics", "restore", "payments", "--replace")

    topics(shop, "restore", "payments", "--replace", "--id", replaced)
    assert values(shop, "payments") == [b"meanwhile"]
    assert committed(shop, "billing", "payments") == [1]


def test_an_undelete_names_the_transactions_that_it_aborts(shop):
    assert topics(shop, "restore", "payments", "--as", "before")["warnings"] == []

    producer = Producer(shop.client_settings() | {"transactional.id": "billing"})
    producer.init_transactions(60)
    producer.begin_transaction()
    for value in VALUES:
        producer.produce("payments", value)
    assert producer.flush(60) == 0
    wait_for_backup(shop)

    topics(shop, "delete", "payments")
    [warning] = topics(shop, "restore", "payments")["warnings"]
    assert "transactions" in warning and "offsets 10 to 19 of partition 0" in warning


@pytest.mark.long
def test_a_damaged_restore_says_how_to_get_the_replaced_topic_back(shop, tmp_path):
    shop.create_topic("prices")
    shop.produce("prices", [b"recognizable"])
    topics(shop, "delete", "prices")
    for path in tmp_path.glob("lake/cluster/**/*"):
        with suppress(IsADirectoryError, FileNotFoundError):
            if b"recognizable" in (content := path.read_bytes()):
                path.write_bytes(content.replace(b"recognizable", b"Recognizable"))

    shop.create_topic("prices")
    shop.produce("prices", [b"live"])
    replaced = topics(shop, "restore", "prices", "--replace", "--no-offsets")["replaced"]
    wait_for_error(shop, "klamm topics restore prices --replace --accept-loss --id ID")

    topics(shop, "restore", "prices", "--replace", "--accept-loss", "--id", replaced)
    assert values(shop, "prices") == [b"live"]


def test_a_deletion_records_whether_it_got_its_restore_point(tmp_path):
    with mock_s3.MockS3(latency=0.02) as store:
        cluster = cluster_with(tmp_path, store.url, env=store.env, settings=KEEPS_HISTORY).start()
        admin = cluster.admin()
        for name in ("hasty", "outage"):
            cluster.create_topic(name)
        wait_for_backup(cluster)

        for name in ("hasty", "outage"):
            if name == "outage":
                store.intercept = lambda _: mock_s3.refusal(503, "SlowDown")
            cluster.produce(name, VALUES)
            admin.delete_topics([name], operation_timeout=0.001)[name].result()

        store.intercept = lambda _: None
        wait_for_backup(cluster)
        topics(cluster, "restore", "hasty")
        assert values(cluster, "hasty") == VALUES
        assert "--accept-loss" in refusal(cluster, "topics", "restore", "outage")


@pytest.mark.long
def test_late_group_offsets_need_consent(tmp_path):
    settings = KEEPS_HISTORY | {"offsets.topic.replication.factor": 1, "offsets.topic.num.partitions": 3}
    cluster = cluster_with(tmp_path, tmp_path / "lake", size=3, settings=settings).start()
    cluster.create_topic("payments")
    cluster.produce("payments", VALUES)
    commit(cluster, "billing", "payments", [4])
    wait_for_backup(cluster)

    cluster.nodes.pop().kill()
    describe = ["backup", "describe", tmp_path / "lake"]
    eventually("offsets are late", lambda: "__consumer_offsets-" in klamm(*describe).stdout)
    topics(cluster, "delete", "payments")
    assert "older offsets" in refusal(cluster, "topics", "restore", "payments")

    topics(cluster, "restore", "payments", "--no-offsets")
    assert values(cluster, "payments") == VALUES


def test_a_copy_has_no_offsets_and_is_not_compacted(shop):
    assert "future" in refusal(shop, "topics", "restore", "payments", "--as", "copy", "--time", "2999-01-01T00:00:00")
    assert not topics(shop, "restore", "payments", "--as", "copy")["offsets"]
    assert committed(shop, "billing", "copy") == [OFFSET_INVALID]

    assert "deleted keys" in refusal(shop, "topics", "alter", "copy", "--set", "cleanup.policy=compact,delete")
    default = ["cluster", "config", "--set", "log.cleanup.policy=compact"]
    assert "copy cannot be compacted" in refusal(shop, *default)

    topics(shop, "alter", "copy", "--set", "cleanup.policy=delete")
    klamm(*default, "-b", shop.bootstrap)
    assert "deleted keys" in refusal(shop, "topics", "alter", "copy", "--unset", "cleanup.policy")


def test_the_console_replaces_only_the_topic_that_it_has_shown(shop):
    recreate(shop)
    [port] = ports(1)
    command = [program("klamm"), "console", f"--listen=127.0.0.1:{port}", f"--bootstrap={shop.bootstrap}"]
    Process(command, shop.folder / "console.log").start().wait_for_port(port)

    url = f"http://127.0.0.1:{port}/deleted-topics"
    form = dict(re.findall(r'name="(topic|id|name|replace)" value="([^"]+)"', http("GET", url)[1]))

    def submit(fields):
        return http("POST", url, urlencode(fields).encode(), {"Accept": "text/plain"})

    assert submit(form)[0] < 400
    assert values(shop, "payments") == VALUES
    assert committed(shop, "billing", "payments") == [4]
    assert "A topic has this name" in submit(form)[1]


def test_a_topic_resource_restores_once(tmp_path):
    [port] = ports(1)
    file = tmp_path / "topic.yaml"
    version = {"apiVersion": "klamm.dev/v1alpha1"}
    listeners = [{"name": "plain", "port": port}]
    cluster = version | {"kind": "Cluster", "metadata": {"name": "shop"}, "spec": {"listeners": listeners}}

    def run(*arguments, **options):
        return klamm(*arguments, "-b", f"127.0.0.1:{port}", **options).stdout

    def apply(check=True, **spec):
        spec["clusterRef"] = {"name": "shop"}
        topic = version | {"kind": "Topic", "metadata": {"name": "payments"}, "spec": spec}
        file.write_text(f"{json.dumps(cluster)}\n---\n{json.dumps(topic)}")
        options = ["--detach", "--brokers=1", "--no-registry", "--no-console", "--bucket", "lake"]
        return klamm("up", "-f", file, "--data", "data", *options, cwd=tmp_path, check=check)

    try:
        apply()
        run("produce", "payments", stdin="first")
        run("topics", "delete", "payments")
        apply()
        [deleted] = json.loads(run("topics", "--deleted", "-o", "json"))
        assert deleted["id"] in apply(check=False, restoreFrom={"replace": True}).stderr

        for value in ("second", "third"):
            apply(restoreFrom={"topicId": deleted["id"], "replace": True})
            run("produce", "payments", stdin=value)
        assert run("consume", "payments", "--to-end").split() == ["first", "second", "third"]

        # The field has stayed in the file, and must not bring back the first deleted topic again.
        run("topics", "delete", "payments")
        apply(restoreFrom={"topicId": deleted["id"], "replace": True})
        assert run("consume", "payments", "--to-end").split() == ["first", "second", "third"]
    finally:
        klamm("down", "--data", "data", cwd=tmp_path, check=False)


def test_a_running_sink_continues_at_its_offset(shop):
    file = shop.folder / "sink.txt"
    sink = {"name": "sink", "connector.class": "FileStreamSinkConnector", "topics": "payments", "file": file}
    sink["value.converter"] = "org.apache.kafka.connect.storage.StringConverter"
    Worker(shop.folder / "worker", shop, [sink]).start()
    eventually("the sink has committed", lambda: committed(shop, "connect-sink", "payments") == [10])

    recreate(shop)
    eventually("the sink reads the recreated topic", lambda: b"meanwhile" in file.read_bytes())
    topics(shop, "restore", "payments", "--replace")
    shop.produce("payments", [b"later"])

    eventually("the sink reads the restored topic", lambda: b"later" in file.read_bytes())
    assert file.read_bytes().split() == [*VALUES, b"meanwhile", b"later"]


@pytest.mark.long
def test_unreadable_offsets_raise_an_alert_with_a_remedy(shop):
    topics(shop, "delete", "payments")
    shop.nodes[0].stop()
    for path in (shop.folder / "lake").glob("cluster/**/*"):
        if path.suffix in (".journal", ".records"):
            path.write_bytes(path.read_bytes().replace(b"billing", b"damaged"))
    wait_for_backup(shop.start())

    assert "still wait" in refusal(shop, "topics", "restore", "payments")
    remedy = re.search(r"`klamm topics (.*)`", wait_for_error(shop, "payments waits for the partitions"))[1]
    expect_alerts(shop.http, "KlammBucketFails")

    topics(shop, *remedy.split())
    assert values(shop, "payments") == VALUES
