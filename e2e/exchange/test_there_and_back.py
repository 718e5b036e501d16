"""Real Kafka becomes Klamm node by node, and then Kafka again, while applications run."""

import re
from pathlib import Path

import pytest
from confluent_kafka import ConsumerGroupTopicPartitions
from confluent_kafka.admin import AclBinding
from harness import Process, eventually
from mixed_cluster import COMBINED, NEWEST, OPEN_AUTHORIZER, Cluster, java, refusal
from zookeeper import ZooKeeperMigration

pytestmark = pytest.mark.long

OLDER_CLIENTS = "kafka-streams:4.3.1"
GROUPS = ["classic", "consumer", "share", "streams"]
SETTINGS = {"min.insync.replicas": 2, "metadata.log.max.snapshot.interval.ms": 20000, "log.flush.interval.ms": 1000}
COMPACTED = {"cleanup.policy": "compact", "segment.ms": "4000", "min.cleanable.dirty.ratio": "0.01"}

# Kafka goes on serving after a fault in the metadata, the end of a thread, a failed directory or an unreadable file.
KAFKA_FAILS = re.compile("FaultHandler - Encountered|Error due to|LogDirFailureChannel - |as uncleanable|Corrupt\\w+")


class Applications(Process):
    def __init__(self, cluster, groups):
        source = Path(__file__).with_name("Applications.java")
        # streams groups have static members since 4.4
        jvm = [*java(f"kafka-streams:{NEWEST}"), "-Dstatic=true"] if cluster.version == NEWEST else java(OLDER_CLIENTS)
        command = [*jvm, "-Dorg.slf4j.simpleLogger.logFile=clients.log", source, *groups]
        super().__init__(command, cluster.folder / "applications.log", cwd=cluster.folder)
        self.cluster = cluster
        self.groups = groups

    def events(self):
        lines = (line.split() for line in self.output().split("\n")[:-1] if line.startswith("@ "))
        return [(words[1], tuple(map(int, words[2:]))) for words in lines]

    def records(self, who):
        """Returns partition, offset and value of each."""
        return sorted(record for other, record in self.events() if other == who)

    def wait_for_progress(self):
        """Waits until each group has read a new transaction in all partitions."""
        known = max((value for _, _, value in self.records("writer")), default=0)
        goal = known // 4 * 4 + 8  # it is not aborted

        def have_read():
            readers = [who for who, (_, _, value) in self.events() if value == goal]
            assert all(readers.count(group) >= 3 for group in self.groups), readers
            return True

        self.wait_until(f"all groups read {goal}", have_read)

    def check_ledger(self):
        """The records are at the offsets that the writer was told, and there are no others among them."""
        written = self.records("writer")
        last = max(value for _, _, value in written)
        stored = sorted((one.partition(), one.offset(), int(one.value())) for one in self.cluster.read("ledger"))
        assert [one for one in stored if one[2] < last] == [one for one in written if one[2] < last]

    def stop_and_check(self):
        (self.cwd / "stop").touch()
        self.wait_until("the writer stops", lambda: "the writer has stopped" in self.output())
        written = self.records("writer")
        values = sorted(value for _, _, value in written)
        for group in set(self.groups) - {"streams"}:
            self.wait_until(f"{group} reads all", lambda who=group: set(self.records(who)) >= set(written))
            assert set(self.records(group)) == set(written)
        self.check_ledger()

        for group in set(self.groups) & {"classic", "consumer"}:
            assert self.records(group) == written
            [committed] = self.cluster.admin("list_consumer_group_offsets", [ConsumerGroupTopicPartitions(group)])
            offsets = {one.partition: one.offset for one in committed.topic_partitions}
            assert all(offset < offsets[partition] for partition, offset, _ in written)

        accepted = set()
        for who, record in self.events():
            assert who != "share" or record not in accepted, f"{record} comes again after its acknowledgement"
            if who == "accepted":
                accepted.add(record)

        if "streams" in self.groups:
            eventually("the copy is whole", lambda: len(self.cluster.read("copy")) >= len(values))
            assert sorted(int(one.value()) for one in self.cluster.read("copy")) == values

        def check_state():
            state = self.cluster.read("state")
            assert {int(one.key()): int(one.value()) for one in state} == {value % 7: value for value in values}
            return len(state) < len(set(values)) / 2

        eventually("the compacted topic has the last values", check_state)
        assert self.is_running(), self.output()[-3000:]


def there_and_back(cluster, groups, in_each_state=lambda: None, kills_controller=True):
    for topic, settings in [("ledger", {"segment.ms": "30000"}), ("copy", {}), ("state", COMPACTED)]:
        cluster.create(topic, 3, 3, settings)
    applications = Applications(cluster, groups).start()
    applications.wait_for_progress()

    order = [cluster.nodes[number - 1] for number in cluster.settle()["order"]]
    assert len(order) == len(cluster.nodes)
    print(cluster.klamm("migrate", "check", "--config", order[0].file).stdout)

    # the same order on the way back gives other mixed states, such as Kafka's brokers with Klamm's controllers
    steps = [(node, kind) for kind in ("klamm", "kafka") for node in order]
    for step, (node, kind) in enumerate(steps):
        if step % 3 == 1:
            node.kill()
        else:
            node.stop()
        node.start_as(kind)
        cluster.settle()
        cluster.elect_preferred_leaders()
        applications.wait_for_progress()
        if kind == "klamm" and node in cluster.brokers:
            settings = cluster.klamm("cluster", "config", "--broker", str(node.number)).stdout
            assert re.search(r"klamm\.flush\.periodic +true", settings), settings

        if kills_controller and len({one.kind for one in cluster.nodes}) > 1:
            active = cluster.active_controller()
            active.kill()
            applications.wait_for_progress()
            active.start_as(active.kind)
            cluster.settle()

        cluster.create(f"step-{step}", 1, 3)
        cluster.klamm("produce", f"step-{step}", stdin="made in this state\n")
        applications.check_ledger()
        in_each_state()
        cluster.settle()

    applications.stop_and_check()
    assert all(len(cluster.read(f"step-{step}", 1)) == 1 for step in range(len(steps)))
    assert not list(cluster.folder.glob("*/metadata/step-*")), "Kafka finds no partition in metadata.log.dir"
    for log in cluster.folder.glob("node-*/*-kafka.log"):
        assert not KAFKA_FAILS.findall(log.read_text()), log

    # a new epoch can fail a commit, so no change of the coordinator may start one
    logs = "".join(log.read_text() for log in cluster.folder.glob("node-*/*-kafka.log"))
    assert len(re.findall(r"\[GroupId consumer\] Bumped group epoch", logs)) == groups.count("consumer")


def test_4_4_with_acls_for_networks(tmp_path):
    settings = SETTINGS | OPEN_AUTHORIZER
    cluster = Cluster(tmp_path, NEWEST, [COMBINED] * 3, static=False, secured=True, settings=settings).start()
    for topic, denied in [("closed", "127.0.0.0/8"), ("open", "10.0.0.0/8")]:
        cluster.create(topic, 3, 3)
        rules = [("127.0.0.0/24", "all", "allow"), (denied, "write", "deny")]
        cluster.admin("create_acls", [AclBinding("topic", topic, "literal", "User:*", *rule) for rule in rules])

    def check_acls():
        for partition in "012":
            cluster.klamm("produce", "open", "-p", partition, user="client", stdin="allowed\n")
            refused = cluster.klamm("produce", "closed", "-p", partition, user="client", stdin="denied\n", check=False)
            assert "TOPIC_AUTHORIZATION_FAILED" in refused.stderr

    there_and_back(cluster, GROUPS, check_acls)


def test_4_3_with_a_dynamic_quorum(tmp_path):
    there_and_back(Cluster(tmp_path, "4.3.1", [COMBINED] * 3, static=False, settings=SETTINGS).start(), GROUPS)


def test_secured_3_9_with_static_separate_controllers(tmp_path):
    settings = SETTINGS | {"inter.broker.protocol.version": "3.9", "log.message.downconversion.enable": False}
    roles = ["controller"] * 3 + ["broker"] * 3
    cluster = Cluster(tmp_path, "3.9.1", roles, static=True, secured=True, settings=settings).start()
    allowed = [("topic", "ledger"), ("topic", "state"), ("group", "classic"), ("transactional_id", "writer")]
    cluster.admin("create_acls", [AclBinding(*one, "literal", "User:client", "*", "all", "allow") for one in allowed])

    def check_acls():
        refused = cluster.klamm("produce", "copy", user="client", stdin="forbidden\n", check=False)
        assert "TOPIC_AUTHORIZATION_FAILED" in refused.stderr

    there_and_back(cluster, GROUPS[:1], check_acls)


def test_3_9_that_came_from_zookeeper(tmp_path):
    # with ZooKeeper, a broker formats only its log.dirs
    cluster = Cluster(tmp_path, "3.9.1", ["broker"] * 3 + ["controller"], static=True, settings=SETTINGS)
    for node in cluster.brokers:
        node.settings.pop("metadata.log.dir", None)
    first = cluster.brokers[0]
    old = [f"written with ZooKeeper {number}" for number in range(100)]

    def check_refusal(reason):
        first.write_settings()  # those for KRaft; Kafka runs on with the ones that it has read
        assert reason in refusal(first.file)

    def check_old_records():
        assert sorted(one.value().decode() for one in cluster.read("old")) == sorted(old)

    migration = ZooKeeperMigration(cluster)
    migration.start_on_zookeeper()
    cluster.create("old", 3, 3)
    cluster.klamm("produce", "old", stdin="\n".join(old) + "\n")
    check_refusal("belongs to a broker with ZooKeeper")

    migration.enter_dual_write()
    check_refusal("the migration from ZooKeeper is not finished")

    migration.finalize()
    assert "version=0" in (first.folder / "a/meta.properties").read_text()
    there_and_back(cluster, GROUPS[:1], check_old_records, kills_controller=False)


@pytest.mark.parametrize(("version", "static", "groups"), [("4.0.1", False, 2), ("4.1.1", True, 2), ("4.2.0", True, 4)])
def test_the_versions_between(tmp_path, version, static, groups):
    cluster = Cluster(tmp_path, version, [COMBINED] * 3, static, settings=SETTINGS | {"broker.rack": "zone-a"})
    cluster.deletes_quorum_state = static  # as Strimzi does
    there_and_back(cluster.start(), GROUPS[:groups], kills_controller=False)
