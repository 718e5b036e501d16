"""A standby follows Klamm and Apache Kafka."""

import json
import shutil

import pytest
from confluent_kafka import KafkaError, KafkaException, TopicPartition
from confluent_kafka.admin import ConfigResource, NewPartitions, NewTopic
from harness.klamm import Cluster, klamm
from harness.processes import eventually, http
from secured_kafka import SecuredKafka
from standbys import (
    begin,
    command,
    commit,
    committed,
    problems,
    records,
    refusal,
    standby_of,
    transactional,
    values,
    wait_for_problem,
    wait_until_equal,
)


def setting(cluster, topic, name):
    admin = cluster.admin()
    [entries] = admin.describe_configs([ConfigResource("topic", topic)]).values()
    return entries.result()[name].value


def delete_records(cluster, topic, offset):
    admin = cluster.admin()
    for done in admin.delete_records([TopicPartition(topic, 0, offset)]).values():
        done.result()


def test_offsets_transactions_and_settings_are_identical(source, tmp_path):
    source.create_topic("orders", 3, {"retention.ms": 123456789, "min.insync.replicas": 1})
    source.create_topic("tmp.scratch")
    source.produce("orders", [{"key": f"k{n}", "value": f"v{n}", "headers": [("h", b"1")]} for n in range(3000)])
    producer = transactional(source, "shop")
    begin(producer, "orders", b"aborted")
    producer.abort_transaction()
    begin(producer, "orders", b"open")

    more = {"klamm.standby.exclude.topics": r"tmp\..*", "klamm.orphan.transaction.check.interval.ms": 100}
    more["min.insync.replicas"] = 2
    standby = standby_of(source, tmp_path / "standby", settings=more)
    wait_until_equal(source, standby, "orders")
    standby.nodes[0].stop()
    standby.start()  # a new leader searches for transactions that no coordinator knows
    assert b"open" not in values(standby, "orders")
    assert setting(standby, "orders", "retention.ms") == "123456789"

    assert refusal(standby, "orders") == KafkaError.POLICY_VIOLATION
    admin = standby.admin()
    for refused in (
        admin.create_topics([NewTopic("other", 1)])["other"],
        admin.create_partitions([NewPartitions("orders", 4)])["orders"],
        *admin.delete_records([TopicPartition("orders", 0, 1)]).values(),
    ):
        with pytest.raises(KafkaException) as error:
            refused.result()
        assert error.value.args[0].code() == KafkaError.POLICY_VIOLATION
    altered = klamm("topics", "alter", "orders", "--set", "retention.ms=1", "-b", standby.bootstrap, check=False)
    assert "is a mirror" in altered.stderr
    standby.create_topic("tmp.scratch")

    producer.commit_transaction()
    eventually("the source has the marker", lambda: b"open" in values(source, "orders"))
    wait_until_equal(source, standby, "orders")

    status = command(standby, "status")
    assert (status["role"], status["mirrored_partitions"], status["problems"]) == ("standby", 3, [])
    assert status["rpo_millis"] is not None
    assert [line.split(" (")[0] for line in status["skipped_settings"]] == ["orders: min.insync.replicas"]
    eventually("the metrics say so", lambda: "klamm_standby 1" in str(http("GET", standby.http[0] + "/metrics")[1]))


def test_offsets_and_log_starts_wait_for_the_output_before_them(tmp_path):
    prompt = {"log.retention.check.interval.ms": 500, "log.initial.task.delay.ms": 0}
    source = SecuredKafka(tmp_path / "source", settings=prompt)
    for topic in ("input", "output", "offsets"):
        source.create_topic(topic)
    source.create_topic("expiring", config={"retention.ms": 1000})
    source.produce("input", [b"x"] * 10)
    commit(source, "app", "input", 2, "note")
    standby = source.start_standby(tmp_path / "standby", settings={"klamm.standby.connector.offsets.topics": "offsets"})
    eventually("the offset is copied", lambda: committed(standby, "app") == {("input", 0): (2, "note")})

    denial = ["--deny-principal", "dr", "--topic", "output", "--operation=Read"]
    source.run("acls", "add", *denial)
    wait_for_problem(standby, "output-0 is not copied")
    source.produce("output", [b"result"])
    commit(source, "app", "input", 7)
    delete_records(source, "input", 7)
    source.produce("offsets", [b"position"])

    source.produce("expiring", [b"old"])
    eventually("retention goes on", lambda: standby.count("expiring") == 1 and values(standby, "expiring") == [])
    eventually("rounds have passed", lambda: command(standby, "status")["offsets_age_millis"] > 4000)
    assert committed(standby, "app") == {("input", 0): (2, "note")}
    assert (len(values(standby, "input")), values(standby, "offsets")) == (10, [])

    source.run("acls", "remove", *denial)
    eventually("the offset passes", lambda: committed(standby, "app") == {("input", 0): (7, "")})
    for topic in ("offsets", "input"):
        wait_until_equal(source, standby, topic)

    commit(source, "app", "input", 1)
    eventually("the reset is followed", lambda: committed(standby, "app") == {("input", 0): (1, "")})

    delete_records(source, "input", 9)
    source.promote(standby)
    assert len(values(standby, "input")) == 1


def test_an_open_transaction_holds_back_no_offsets(source, tmp_path):
    for topic in ("input", "output"):
        source.create_topic(topic)
    source.produce("input", [b"x"] * 10)
    standby = standby_of(source, tmp_path / "standby")

    producer = transactional(source, "job")
    begin(producer, "output", b"undecided")
    commit(source, "billing", "input", 7)
    eventually("the offset passes", lambda: committed(standby, "billing") == {("input", 0): (7, "")})
    assert values(standby, "output") == []

    refused = klamm("standby", "promote", "--wait", "8s", "-b", standby.bootstrap, check=False)
    assert refused.returncode == 1 and "output-0 has an open transaction" in refused.stderr


def test_a_copy_has_the_data_of_a_hosted_source_and_the_durability_of_its_own_cluster(tmp_path):
    hosted = {"unclean.leader.election.enable": "true", "log.retention.hours": 720}
    source = Cluster(tmp_path / "source", settings=hosted).start()
    offsets = "__amazon_msk_connect_offsets_orders_1"
    for topic in ("__amazon_msk_canary", offsets, "orders"):
        source.create_topic(topic)
        source.produce(topic, [b"x"])

    standby = standby_of(source, tmp_path / "standby", 3, {"default.replication.factor": 3})
    for topic in (offsets, "orders"):
        wait_until_equal(source, standby, topic)
    source.create_topic("later")  # all three brokers have registered by now
    wait_until_equal(source, standby, "later")

    topics = standby.admin().list_topics().topics
    assert "__amazon_msk_canary" not in topics
    assert len(topics["later"].partitions[0].replicas) == 3
    assert setting(standby, "orders", "retention.ms") == str(720 * 3_600_000)
    assert setting(standby, "orders", "unclean.leader.election.enable") == "false"


def test_connector_offsets_are_excluded_only_with_their_tenant(source, tmp_path):
    copied = ["_shop.klamm-worker-offsets", "_klamm-connect-offsets", "shop.orders"]
    excluded = ["_scratch", "_test.klamm-worker-offsets", "test.orders"]
    for topic in excluded + copied:
        source.create_topic(topic)
        source.produce(topic, [b"x"])
    settings = {
        "klamm.standby.exclude.topics": "_.*,test[.].*",
        "klamm.standby.connector.offsets.topics": ".*klamm-worker-offsets",
    }
    standby = standby_of(source, tmp_path / "standby", settings=settings)

    for topic in copied:
        wait_until_equal(source, standby, topic)
    assert set(excluded).isdisjoint(standby.admin().list_topics().topics)


def test_enlarged_recreated_and_purged_topics(source, tmp_path):
    for topic in ("grows", "recreated", "purged", "emptied"):
        source.create_topic(topic)
        source.produce(topic, [b"old"] * 10)
    delete_records(source, "purged", 4)  # within a batch
    delete_records(source, "emptied", 10)
    standby = standby_of(source, tmp_path / "standby")
    for topic in ("grows", "recreated", "purged"):
        wait_until_equal(source, standby, topic)
    eventually("the empty log has its end", lambda: standby.count("emptied") == 10)

    delete_records(source, "purged", 7)
    wait_until_equal(source, standby, "purged")
    assert records(standby, "purged")[0][1] == 7

    admin = source.admin()
    admin.create_partitions([NewPartitions("grows", 3)])["grows"].result()
    admin.delete_topics(["recreated"])["recreated"].result()
    eventually("it is deleted", lambda: "recreated" not in admin.list_topics().topics)
    source.create_topic("recreated")
    source.produce("recreated", [b"new"] * 20)
    source.produce("grows", [{"value": b"new", "partition": 2}])
    commit(source, "app", "recreated", 15)
    commit(source, "app", "grows", 5)

    wait_until_equal(source, standby, "grows")
    wait_for_problem(standby, "recreated was recreated in the source")
    eventually("the other topics go on", lambda: committed(standby, "app") == {("grows", 0): (5, "")})
    assert values(standby, "recreated") == [b"old"] * 10
    preview = command(standby, "failover", "recreated")
    assert (preview["rpo_millis"], preview["topics"][0]["lag_records"]) == (None, 20)

    def is_reported():
        advice = json.loads(klamm("doctor", "-b", standby.bootstrap, "-o", "json", check=False).stdout)
        return any(one["rule"] == "standby-incomplete" for one in advice["findings"])

    eventually("the doctor reports it", is_reported)

    [saved] = command(standby, "rejoin", "--execute")["cut_topics"]
    assert values(standby, saved) == [b"old"] * 10
    wait_until_equal(source, standby, "recreated")
    eventually("its offset follows", lambda: committed(standby, "app").get(("recreated", 0)) == (15, ""))
    assert problems(standby) == ""


def test_retention_overtakes_a_copy_with_an_open_transaction(source, tmp_path):
    source.create_topic("events")
    producer = transactional(source, "app")
    begin(producer, "events", b"first")
    standby = standby_of(source, tmp_path / "standby")
    wait_until_equal(source, standby, "events")

    standby.nodes[0].stop()
    producer.commit_transaction()
    eventually("the source has the marker", lambda: source.count("events") == 2)
    source.produce("events", [b"deleted"] * 5)
    source.produce("events", [b"kept"])
    delete_records(source, "events", 7)

    standby.start()
    wait_until_equal(source, standby, "events")
    assert values(standby, "events") == [b"kept"]
    eventually("the gap is noted", lambda: "offsets 1 to 6 of events-0" in str(command(standby, "status")["notes"]))


@pytest.mark.parametrize(("rewritten", "cause"), [(0, "has lost the offsets 1 to 1"), (3, "other records at offset 1")])
def test_a_source_that_loses_records_stops_the_partition(tmp_path, rewritten, cause):
    source = Cluster(tmp_path / "source").start()
    source.create_topic("orders")
    source.produce("orders", [b"common"])
    node = source.nodes[0]
    node.stop()
    shutil.copytree(node.folder, tmp_path / "earlier")
    source.start()
    source.produce("orders", [b"lost"])
    standby = standby_of(source, tmp_path / "standby")
    wait_until_equal(source, standby, "orders")

    standby.nodes[0].stop()
    node.stop()
    shutil.rmtree(node.folder)
    shutil.copytree(tmp_path / "earlier", node.folder)
    source.start()
    source.produce("orders", [b"other"] * rewritten)

    standby.start()
    wait_for_problem(standby, cause)
    assert values(standby, "orders") == [b"common", b"lost"]
    assert command(standby, "status")["stopped_partitions"] == 1


def test_replicas_follow_a_copy_that_begins_beyond_two_billion(tmp_path):
    source = Cluster(tmp_path / "source", 3).start()
    source.create_topic("orders")
    source.produce("orders", [b"deleted"])
    for node in source.nodes:
        node.kill()
        [log] = node.folder.glob("**/orders-0")
        for file in log.glob("0*"):
            file.unlink()
        (log / f"{5_000_000_000:020}.log").touch()
    source.start().produce("orders", [b"first"])

    standby = standby_of(source, tmp_path / "standby", 3, {"min.insync.replicas": 2})
    wait_until_equal(source, standby, "orders")
    assert records(standby, "orders")[0][1] == 5_000_000_000

    leader = standby.admin().list_topics().topics["orders"].partitions[0].leader
    standby.nodes[leader - 1].stop()
    source.produce("orders", [b"second"])
    wait_until_equal(source, standby, "orders")
