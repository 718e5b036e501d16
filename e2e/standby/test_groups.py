"""Groups that the source hides or deletes, and groups that read in both clusters."""

import uuid
from contextlib import closing

import pytest
from background import running
from confluent_kafka import Consumer, ConsumerGroupTopicPartitions, TopicPartition
from harness.klamm import Cluster, klamm
from harness.processes import eventually
from secured_kafka import SecuredKafka
from standbys import command, commit, committed, problems, standby_of, wait_for_problem


def offsets(cluster, group):
    return {topic: offset for (topic, _), (offset, _) in committed(cluster, group).items()}


def wait_for_offsets(cluster, group, **expected):
    eventually(f"{group} has {expected}", lambda: offsets(cluster, group) == expected)


def wait_until_refused(standby, reason):
    def is_refused():
        result = klamm("standby", "promote", "--wait", "4s", "-b", standby.bootstrap, check=False)
        if result.returncode == 0:
            raise RuntimeError("it is promoted")
        return reason in result.stderr

    eventually(f"the promotion waits with {reason!r}", is_refused)


def fill(source, *topics):
    for topic in topics:
        source.create_topic(topic)
        source.produce(topic, [b"record"] * 100)


def test_a_trial_and_a_deletion_leave_no_offsets_behind(source, tmp_path):
    fill(source, "orders")
    for group in ("tried", "deleted"):
        commit(source, group, "orders", 60)
    standby = standby_of(source, tmp_path / "standby")
    for group in ("tried", "deleted"):
        wait_for_offsets(standby, group, orders=60)

    commit(standby, "tried", "orders", 100)
    eventually("the status tells it", lambda: "tried has read orders here" in str(command(standby, "status")["notes"]))
    commit(source, "tried", "orders", 70)
    klamm("groups", "delete", "deleted", "-b", source.bootstrap)

    command(standby, "promote")
    assert (offsets(standby, "tried"), offsets(standby, "deleted")) == ({"orders": 70}, {})


def test_offsets_go_on_while_topics_are_created_and_groups_deleted(tmp_path):
    source = Cluster(tmp_path / "source").start()
    fill(source, "orders")
    admin = source.admin()
    old = [f"old-{number}" for number in range(600)]
    for group in old:
        offsets_of_group = ConsumerGroupTopicPartitions(group, [TopicPartition("orders", 0, 1)])
        admin.alter_consumer_group_offsets([offsets_of_group])[group].result()

    def create_topics(stopped):
        while not stopped.wait(0.1):
            source.create_topic(f"new-{uuid.uuid4()}")

    standby = standby_of(source, tmp_path / "standby")
    eventually("the groups are copied", lambda: command(standby, "status")["groups"] == len(old))
    with running(create_topics):
        for deleted in admin.delete_consumer_groups(old).values():
            deleted.result()
        commit(source, "billing", "orders", 9)
        wait_for_offsets(standby, "billing", orders=9)
        for group in (old[0], old[-1]):
            wait_for_offsets(standby, group)


def test_a_group_moves_topic_by_topic(tmp_path):
    source = Cluster(tmp_path / "source").start()
    fill(source, "own", "shared", "later")
    for topic in ("own", "shared", "later"):
        commit(source, "app", topic, 10)
    standby = standby_of(source, tmp_path / "standby")
    wait_for_offsets(standby, "app", own=10, shared=10, later=10)
    command(standby, "promote", "own")

    assert "already a standby" in klamm("standby", "demote", "-b", standby.bootstrap).stdout
    standby.produce("own", [b"record"])

    def member():
        consumer = Consumer(standby.client_settings() | {"group.id": "app"})
        consumer.subscribe(["own", "shared"])
        return closing(consumer)

    with member() as consumer:
        assert len(consumer.consume(181, 120)) == 181
        consumer.commit(asynchronous=False)
        commit(source, "app", "later", 80)
        wait_for_offsets(standby, "app", own=101, shared=100, later=80)

    standby.nodes[0].stop()
    standby.start()
    commit(source, "app", "later", 90)
    wait_for_offsets(standby, "app", own=101, shared=100, later=90)

    with member() as consumer:
        eventually("it has joined", lambda: consumer.poll(0.1) is None and consumer.assignment())
        commit(source, "app", "shared", 50)
        wait_until_refused(standby, "the group app has members here, and other offsets for shared")
    command(standby, "promote")
    assert offsets(standby, "app") == {"own": 101, "shared": 50, "later": 90}


def test_hidden_groups_are_a_problem_and_keep_their_copies(tmp_path):
    source = SecuredKafka(tmp_path / "source")
    fill(source, "orders")
    commit(source, "billing", "orders", 60)
    standby = source.start_standby(tmp_path / "standby")
    wait_for_offsets(standby, "billing", orders=60)

    source.run("acls", "remove", "--allow-principal", "dr", "--group", "*", "--operation=Describe")
    wait_for_problem(standby, "may not describe all groups")
    eventually("the group is named", lambda: "billing is not copied" in str(command(standby, "status")["differences"]))
    assert offsets(standby, "billing") == {"orders": 60}

    def allow(group):
        source.run("acls", "add", "--allow-principal", "dr", "--group", group, "--operation=Describe")

    allow("billing")
    eventually("the group is copied again", lambda: command(standby, "status")["groups"] == 1)
    wait_until_refused(standby, "may not describe all groups")

    allow("klamm-standby")
    eventually("the problem ends", lambda: problems(standby) == "")


def test_hidden_topics_and_acls_need_consent(tmp_path):
    source = SecuredKafka(tmp_path / "source")
    fill(source, "orders", "hidden")
    commit(source, "billing", "orders", 60)
    reads = ["--operation=Read", "--operation=Describe", "--operation=DescribeConfigs"]
    source.run("acls", "remove", "--allow-principal", "dr", "--cluster", "--operation=Describe")
    source.run("acls", "remove", "--allow-principal", "dr", "--topic", "*", *reads)
    source.run("acls", "add", "--allow-principal", "dr", "--topic", "orders", *reads)

    standby = source.start_standby(tmp_path / "standby")
    wait_for_offsets(standby, "billing", orders=60)

    # The first round has also asked for the users, which this principal may not list.
    commit(source, "billing", "orders", 61)
    eventually("no request hangs", lambda: offsets(standby, "billing") == {"orders": 61}, seconds=20)
    assert "does not show its ACLs" in str(command(standby, "status")["differences"])
    wait_for_problem(standby, "may not describe all topics")
    wait_until_refused(standby, "may not describe all topics")

    source.run("acls", "add", "--allow-principal", "dr", "--topic", "klamm-standby", "--operation=Describe")
    eventually("the problem ends", lambda: problems(standby) == "")
    wait_until_refused(standby, "does not show its ACLs")
    assert [topic["name"] for topic in source.promote(standby)["topics"]] == ["orders"]


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_only_the_listed_groups_read_before_the_promotion(protocol, tmp_path):
    source = Cluster(tmp_path / "source").start()
    fill(source, "orders")
    commit(source, "billing", "orders", 60)
    standby = standby_of(source, tmp_path / "standby", settings={"klamm.standby.groups": ""})
    wait_for_offsets(standby, "billing", orders=60)

    def join(group):
        own = {"group.id": group, "group.protocol": protocol, "auto.offset.reset": "earliest"}
        consumer = Consumer(standby.client_settings() | own)
        consumer.subscribe(["orders"])
        return closing(consumer)

    with join("billing") as billing, join("report-1") as report:
        assert report.poll(5) is None
        klamm("cluster", "config", "--set", "klamm.standby.groups=report-.*", "-b", standby.bootstrap)
        assert report.poll(60).offset() == 0
        assert billing.poll(5) is None

        command(standby, "promote")
        assert billing.poll(60).offset() == 60
