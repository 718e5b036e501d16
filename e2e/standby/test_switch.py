"""Promotion, failover and the switch back."""

import json
import re

from confluent_kafka import Consumer, KafkaError
from harness.klamm import Cluster, Worker, klamm
from harness.processes import eventually, http, ports
from standbys import (
    WORKER_GROUP,
    begin,
    command,
    commit,
    commits,
    committed,
    pair,
    problems,
    records,
    refusal,
    register,
    standby_of,
    transactional,
    values,
    wait_for_problem,
    wait_until_equal,
)


def test_a_promotion_waits_for_consumers_and_loses_nothing(source, tmp_path):
    source.create_topic("orders")
    source.create_topic("later")
    source.produce("orders", [b"before"] * 100)
    standby = standby_of(source, tmp_path / "standby")

    consumer = Consumer(source.client_settings() | {"group.id": "app", "auto.offset.reset": "earliest"})
    consumer.subscribe(["orders"])
    assert len(consumer.consume(60, 120)) == 60
    consumer.commit(asynchronous=False)
    wait_until_equal(source, standby, "orders")

    def is_refused():
        refused = klamm("standby", "promote", "--wait", "4s", "-b", standby.bootstrap, check=False)
        assert refused.returncode == 1
        return "the group app still consumes orders" in refused.stderr

    eventually("the promotion names the group", is_refused)
    consumer.close()
    source.produce("orders", [b"last"])

    [topic] = command(standby, "promote", "orders")["topics"]
    assert (topic["fork"]["ends"], topic["fork"]["is_planned"]) == ([101], True)
    assert records(standby, "orders") == records(source, "orders")
    assert committed(standby, "app") == {("orders", 0): (60, "")}
    assert refusal(standby, "later") == KafkaError.POLICY_VIOLATION
    assert 1 <= klamm("timeline", "-b", standby.bootstrap).stdout.count("ChangeStandby Standby:promote") <= 3

    # Both clusters would give their first producer the same id.
    standby.produce("orders", [b"after"])
    assert values(standby, "orders")[-2:] == [b"last", b"after"]

    assert command(standby, "promote")["role"] == "promoted"
    standby.create_topic("new")
    source.produce("orders", [b"forgotten producer"])
    wait_for_problem(standby, "orders is promoted, and still gets records in the source")

    standby.nodes[0].stop()
    standby.start()
    standby.produce("later", [b"after the restart"])


def test_a_failover_aborts_open_transactions(source, tmp_path):
    source.create_topic("orders")
    source.produce("orders", [b"committed"])
    begin(producer := transactional(source, "shop"), "orders", b"open")
    standby = standby_of(source, tmp_path / "standby")
    wait_until_equal(source, standby, "orders")

    source.kill()
    wait_for_problem(standby, "the source cannot be read")
    eventually("the RPO grows", lambda: command(standby, "status")["rpo_millis"] > 3000)
    assert command(standby, "failover")["topics"][0]["open_transactions"] == 1
    assert refusal(standby, "orders") == KafkaError.POLICY_VIOLATION

    [topic] = command(standby, "failover", "--execute")["topics"]
    assert (topic["fork"]["ends"], topic["fork"]["is_planned"]) == ([2], False)
    assert topic["fork"]["complete_until_millis"] >= records(standby, "orders")[0][2][1]

    begin(producer := transactional(standby, "shop"), "orders", b"new")
    producer.commit_transaction()
    eventually("the new record is read", lambda: values(standby, "orders") == [b"committed", b"new"])
    assert problems(standby) == ""


def test_a_failover_away_from_a_living_primary_needs_force(source, tmp_path):
    source.create_topic("orders")
    standby = standby_of(source, tmp_path / "standby")
    wait_until_equal(source, standby, "orders")

    for topics in ([], ["orders"]):
        refused = klamm("standby", "failover", *topics, "--execute", "-b", standby.bootstrap, check=False)
        assert refused.returncode == 1 and "the source is alive" in refused.stderr
    assert refusal(standby, "orders") == KafkaError.POLICY_VIOLATION
    assert command(standby, "failover", "--execute", "--force")["role"] == "promoted"


def test_a_switchover_can_be_abandoned_only_before_the_promotion(tmp_path):
    west, east = pair(tmp_path)
    command(west, "demote")
    assert command(west, "failover", "--execute")["role"] == "promoted"

    command(west, "demote")
    command(east, "promote")
    refused = klamm("standby", "failover", "--execute", "-b", west.bootstrap, check=False)
    assert refused.returncode == 1 and "the source is alive" in refused.stderr


def test_two_clusters_switch_over_and_back_twice(tmp_path):
    west, east = pair(tmp_path, 3, registry=True)
    ids = {}
    for turn, (old, new) in enumerate([(west, east), (east, west), (west, east)]):
        ids[register(old, f"v{turn}")] = f"v{turn}"

        producer = transactional(old, "shop")
        begin(producer, "orders", b"turn %d" % turn)
        commit(old, "app", "orders", turn)
        command(old, "demote")
        assert refusal(old, "orders") == KafkaError.POLICY_VIOLATION
        producer.commit_transaction()

        command(new, "promote")
        assert records(new, "orders") == records(old, "orders")
        assert committed(new, "app") == {("orders", 0): (turn, "")}
        assert len(ids) == turn + 1
        for number, name in ids.items():
            assert name in http("GET", f"{new.registry}/schemas/ids/{number}")[1]["schema"]

        new.produce("orders", [{"value": b"after", "partition": 1}])
        wait_until_equal(new, old, "orders")
        eventually("neither has a problem", lambda: problems(west) + problems(east) == "")

    assert values(east, "orders") == [b"turn 0", b"turn 1", b"turn 2", b"after", b"after", b"after"]


def test_a_former_primary_keeps_the_records_that_only_it_has(tmp_path):
    west, east = pair(tmp_path)
    west.create_topic("quiet")
    for topic in ("orders", "quiet"):
        west.produce(topic, [{"value": b"common", "partition": 0}])
        wait_until_equal(west, east, topic)

    command(east, "failover", "--execute", "--force")
    west.produce("orders", [{"value": b"only in the west", "partition": 0}] * 2)
    for topic in ("orders", "quiet"):
        east.produce(topic, [{"value": b"only in the east", "partition": 0}])

    command(west, "demote")
    wait_for_problem(west, "orders-0 is stopped, because only this cluster has the offsets 1 to 2")
    wait_until_equal(east, west, "quiet")
    assert values(west, "orders") == [b"common", b"only in the west", b"only in the west"]

    [saved] = command(west, "rejoin", "--execute")["cut_topics"]
    wait_until_equal(east, west, "orders")
    assert values(west, saved) == [b"only in the west"] * 2


def test_a_promotion_waits_for_a_topic_whose_name_is_taken(tmp_path):
    source = Cluster(tmp_path / "source").start()
    source.create_topic("taken")
    standby = standby_of(source, tmp_path / "standby", settings={"klamm.standby.exclude.topics": "taken"})
    standby.create_topic("taken")
    standby.nodes[0].stop()
    standby.nodes[0].add_settings({"klamm.standby.exclude.topics": "other"})
    wait_for_problem(standby.start(), "taken is not copied")

    refused = klamm("standby", "promote", "--wait", "8s", "-b", standby.bootstrap, check=False)
    assert refused.returncode != 0 and "taken is not copied" in refused.stderr


def test_a_demotion_waits_for_the_workers_and_a_sink_in_both_clusters_is_a_problem(tmp_path):
    west, east = pair(tmp_path)
    west.produce("orders", [b"first"])
    sink = {"name": "out", "connector.class": "FileStreamSink", "topics": "orders", "file": tmp_path / "out"}
    sink["value.converter"] = "org.apache.kafka.connect.storage.StringConverter"
    worker = Worker(tmp_path / "worker", west, [sink], WORKER_GROUP).start()
    eventually("the offset is copied", lambda: commits(east, "connect-out"))

    refused = klamm("standby", "demote", "-b", west.bootstrap, check=False)
    assert refused.returncode == 1 and "still run in the groups connect-out, workers" in refused.stderr
    assert command(west, "status")["role"] == "primary"

    command(east, "failover", "--execute", "--force")
    assert command(west, "demote", "--force")["role"] == "standby"
    east.produce("orders", [{"value": b"second", "partition": 0}])
    commit(east, "connect-out", "orders", 1)
    wait_for_problem(west, "the sink connector out of the source also runs here")

    worker.stop()
    eventually("the problem ends", lambda: "sink connector" not in problems(west))


def test_the_registry_skips_the_ids_that_a_failover_has_lost(tmp_path):
    west = Cluster(tmp_path / "west", registry=True).start()
    first = register(west, "copied")
    east = standby_of(west, tmp_path / "east", registry=True)
    eventually("it is copied", lambda: http("GET", f"{east.registry}/schemas/ids/{first}")[0] == 200)

    command(east, "failover", "--execute", "--force")
    assert register(east, "new") > register(west, "lost") + 1000


def test_klamm_up_starts_a_standby(tmp_path):
    source = Cluster(tmp_path / "source").start()
    source.create_topic("orders")
    source.produce("orders", [b"copied"])
    data = ["--data", tmp_path / "data"]
    [port] = ports(1)
    address = ["-b", f"127.0.0.1:{port}"]
    up = ["up", "-d", "--brokers", "1", "--port", str(port), "--no-console", "--registry-port", "0", *data]

    def status():
        return json.loads(klamm("standby", "status", "-o", "json", *address).stdout)

    try:
        klamm(*up, "--standby-of", source.bootstrap)
        eventually("it is copied", lambda: [one["name"] for one in status()["topics"]] == ["orders"])

        klamm("down", *data)
        klamm(*up)
        assert (status()["role"], status()["source"]) == ("standby", source.bootstrap)
        assert "1 topic promoted" in klamm("standby", "promote", *address).stdout
        klamm("produce", "orders", *address, stdin="new\n")
    finally:
        klamm("down", *data, check=False)


PIPELINE = """
apiVersion: klamm.dev/v1alpha1
kind: Cluster
metadata: {{name: shop}}
spec:
  pools: [{{name: main, replicas: 1, storage: {{size: 1Gi}}}}]
  standby: {{bootstrapServers: "127.0.0.1:{other}"}}
  config: {{klamm.standby.interval.ms: 500}}
---
apiVersion: klamm.dev/v1alpha1
kind: Topic
metadata: {{name: lines}}
spec: {{clusterRef: {{name: shop}}, partitions: 1}}
---
apiVersion: klamm.dev/v1alpha1
kind: Connector
metadata: {{name: reader}}
spec: {{clusterRef: {{name: shop}}, class: FileStreamSource, config: {{file: {folder}/in, topic: lines}}}}
---
apiVersion: klamm.dev/v1alpha1
kind: Connector
metadata: {{name: writer}}
spec: {{clusterRef: {{name: shop}}, class: FileStreamSink, config: {{file: {folder}/out, topics: lines}}}}
"""


def test_connectors_move_with_a_switchover_and_repeat_nothing(tmp_path):
    west, east = ports(2)

    def up(port, worker="--connect-port=0", knows_other=True):
        file = tmp_path / f"{port}.yaml"
        text = PIPELINE.format(other=west + east - port, folder=tmp_path)
        file.write_text(text if knows_other else re.sub(r"\n  standby: .*", "", text))
        free = ["--registry-port=0", worker, "--no-console"]
        klamm("up", "-d", "-f", file, f"--port={port}", *free, "--data", tmp_path / str(port))

    def run(port, *words):
        klamm("standby", *words, "-b", f"127.0.0.1:{port}")

    def pass_line(text):
        with open(tmp_path / "in", "a") as file:
            file.write(f"{text}\n")
        eventually(f"{text} arrives", lambda: text in (tmp_path / "out").read_text())

    try:
        up(west, knows_other=False)
        up(east)
        pass_line("first")

        for old, new, text in [(west, east, "second"), (east, west, "third")]:
            up(old, "--no-connect", knows_other=old != west)  # a worker stores its offsets when it stops
            run(old, "demote")
            up(old)
            run(new, "promote")
            up(new)
            pass_line(text)
        assert (tmp_path / "out").read_text().split() == ["first", "second", "third"]

        # This time `klamm up` never sees the former primary as a standby.
        up(west, "--no-connect")
        run(west, "demote")
        run(east, "promote")
        up(east)
        pass_line("fourth")
        up(east, "--no-connect")
        run(east, "demote")
        run(west, "promote")
        up(west)
        pass_line("fifth")
        assert (tmp_path / "out").read_text().split() == ["first", "second", "third", "fourth", "fifth"]
    finally:
        for port in (west, east):
            klamm("down", "--data", tmp_path / str(port), check=False)
