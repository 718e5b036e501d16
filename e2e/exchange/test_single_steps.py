"""Snapshots between the programs, refused folders, and the end of the trial."""

import fcntl
import json
import shutil
import subprocess

import pytest
from confluent_kafka import Producer
from confluent_kafka.admin import AclBinding
from harness import Process, eventually, http, klamm, ports, program, write_properties
from mixed_cluster import COMBINED, NEWEST, OPEN_AUTHORIZER, Cluster, refusal

ONE_REPLICA = {"offsets.topic.replication.factor": 1, "transaction.state.log.replication.factor": 1}
ONE_REPLICA["transaction.state.log.min.isr"] = 1


def commit(cluster, topic, value):
    producer = Producer(cluster.client | {"transactional.id": "steps"})
    producer.init_transactions(120)
    producer.begin_transaction()
    producer.produce(topic, value)
    producer.commit_transaction(120)


def test_a_file_of_kafka_starts_klamm_once_kafka_has_let_go(tmp_path):
    client, controller = ports(2)
    settings = {"node.id": 1, "log.dirs": tmp_path / "data", "metadata.log.dir": tmp_path / "metadata"}
    settings["listeners"] = f"PLAINTEXT://127.0.0.1:{client},CONTROLLER://127.0.0.1:{controller}"
    settings |= {"inter.broker.protocol.version": "3.9", "sasl.mechanism.inter.broker.protocol": "PLAINTEXT"}
    file = write_properties(tmp_path / "server.properties", settings)
    command = [program("klamm-broker"), "--config", file]
    subprocess.run([*command, "format"], check=True)

    with open(tmp_path / "data/.lock", "w") as lock:
        fcntl.lockf(lock, fcntl.LOCK_EX)  # the kind of lock that Java takes
        assert "in use by another process" in refusal(file)

    broker = Process(command, tmp_path / "broker.log").start()
    broker.wait_until("it serves", lambda: "listening" in broker.output())
    address = ["-b", f"127.0.0.1:{client}"]
    klamm("topics", "create", "orders", "--partitions", "4", *address)
    eventually("all partitions are in log.dirs", lambda: len(list(tmp_path.glob("data/orders-*"))) == 4)

    report = klamm("migrate", "check", "--config", file, *address).stdout
    assert "inter.broker.protocol.version" in report and report.endswith("All nodes run Klamm.\n")
    assert "never one of Apache Kafka" in klamm("migrate", "finish", *address, check=False).stderr

    write_properties(file, settings | {"authorizer.class.name": "com.example.Mine"})
    stopped = klamm("migrate", "check", "--config", file, *address, check=False)
    assert stopped.returncode == 1 and "loads no Java classes" in stopped.stdout

    broker.stop()
    secured = {"process.roles": "broker", "listeners": f"PLAINTEXT://127.0.0.1:{client}"}
    secured["listener.security.protocol.map"] = "PLAINTEXT:PLAINTEXT,CONTROLLER:SSL"
    write_properties(file, settings | secured | {"ssl.truststore.location": tmp_path / "absent.jks"})
    assert "absent.jks" in refusal(file)
    assert (tmp_path / "data/.kafka_cleanshutdown").exists()


@pytest.mark.parametrize("options", [[], ["--release-version", "4.3"]])
def test_an_acl_for_a_network_is_enforced_or_refused(tmp_path, options):
    cluster = Cluster(tmp_path, NEWEST, [COMBINED], static=True, settings=OPEN_AUTHORIZER)
    [node] = cluster.nodes
    node.format_as("klamm", *options)
    node.start_as("klamm")
    cluster.settle()
    cluster.create("orders", 1, 1)

    add = ["acls", "add", "--topic", "orders", "--operation", "Write"]
    cluster.klamm(*add, "--allow-principal", "User:*")
    cluster.klamm("produce", "orders", stdin="allowed\n")

    add += ["--allow-principal", "User:ann", "--deny-principal", "User:*", "--deny-host", "127.0.0.0/8"]
    denial = cluster.klamm(*add, check=False)
    if options:
        assert denial.returncode == 1 and "klamm cluster finalize-upgrade" in denial.stderr
        assert "User:ann" not in cluster.klamm("acls", "list").stdout

        assert "metadata.version" in cluster.klamm("cluster", "finalize-upgrade").stdout
        assert json.loads(cluster.klamm("cluster", "finalize-upgrade", "-o", "json").stdout) == []
        cluster.klamm(*add)

    assert "TOPIC_AUTHORIZATION_FAILED" in cluster.klamm("produce", "orders", stdin="denied\n", check=False).stderr


@pytest.mark.parametrize("kind", ["klamm", pytest.param("kafka", marks=pytest.mark.long)])
def test_the_size_of_a_decompressed_record_is_limited(tmp_path, kind):
    cluster = Cluster(tmp_path, NEWEST, [COMBINED], static=True, settings={"max.decompressed.message.bytes": 1007})
    [node] = cluster.nodes
    node.format_as(kind)
    node.start_as(kind)
    cluster.settle()
    cluster.create("orders", 1, 1)

    errors = []
    for compression, size in [("gzip", 1000), ("gzip", 1001), ("none", 1001)]:
        producer = Producer(cluster.client | {"compression.type": compression})
        producer.produce("orders", "x" * size, on_delivery=lambda error, _: errors.append(error and error.name()))
        producer.flush(120)
    assert errors == [None, "INVALID_RECORD", None]


@pytest.mark.long
def test_the_bootstrap_records_of_kafka_reach_the_log(tmp_path):
    """Kafka 4.4 formats with the first users in the bootstrap snapshot. Other nodes learn only what the log has."""
    cluster = Cluster(tmp_path, NEWEST, ["controller", "broker"], static=False, secured=True)
    controller, broker = cluster.nodes
    controller.format_as("kafka", *cluster.options)
    broker.format_as("klamm")

    for node in cluster.nodes:
        node.start_as("klamm")
    eventually("the broker knows the users", lambda: "client" in cluster.klamm("users", "list").stdout)


@pytest.mark.long
@pytest.mark.parametrize(("version", "static"), [("3.9.1", False), ("4.3.1", True), (NEWEST, True)])
def test_snapshots_pass_in_both_directions(tmp_path, version, static):
    settings = ONE_REPLICA | {"metadata.log.max.snapshot.interval.ms": 2000}
    cluster = Cluster(tmp_path, version, ["controller", "broker"], static, secured=True, settings=settings)
    controller, broker = cluster.nodes

    def fetched_snapshot():
        """The broker began without a log, and has never had its first record."""
        return not list(broker.folder.glob("metadata/*/00000000000000000000.log"))

    def wait_for_snapshot():
        known = set(controller.folder.glob("a/*/*.checkpoint"))
        eventually("a new snapshot", lambda: set(controller.folder.glob("a/*/*.checkpoint")) - known)

    controller.format_as("kafka", *cluster.options)
    controller.start_as("kafka")
    controller.wait_for_start()
    wait_for_snapshot()
    broker.format_as("klamm")
    broker.start_as("klamm")
    cluster.settle()  # the login needs the users of the snapshot
    assert "replaced by the leader's snapshot" in broker.output()

    # Klamm's broker creates the internal topics, and Kafka's authorizer allows it
    cluster.create("orders", 1, 1, {"retention.ms": "86400123"})
    cluster.admin("create_acls", [AclBinding("topic", "orders", "literal", "User:client", "*", "all", "allow")])
    commit(cluster, "orders", "first")

    controller.stop()
    controller.start_as("klamm")
    cluster.settle()
    broker.stop()
    controller.wait_until("a snapshot", lambda: "metadata snapshot written" in controller.output())

    shutil.rmtree(broker.folder / "metadata/__cluster_metadata-0")
    broker.start_as("kafka")
    cluster.settle()
    assert fetched_snapshot()
    assert "86400123" in cluster.klamm("topics", "describe", "orders", "-o", "json").stdout
    cluster.klamm("produce", "orders", user="client", stdin="second\n")
    assert [one.value() for one in cluster.read("orders", 1)] == [b"first", b"second"]


@pytest.mark.long
def test_an_old_cluster_is_refused_upgraded_exchanged_and_finished(tmp_path):
    cluster = Cluster(tmp_path, "3.9.1", [COMBINED], static=True, settings=ONE_REPLICA)
    [node] = cluster.nodes
    node.settings["log.dirs"] = node.folder / "a"  # 3.6 has one directory
    node.format_as("kafka", "--release-version", "3.6")
    node.start_as("kafka")
    node.wait_for_start()

    def files():
        return {path: (path.stat().st_mtime_ns, path.stat().st_size) for path in node.folder.glob("a/**/*")}

    cluster.create("orders", 1, 1)
    commit(cluster, "orders", "Kafka")
    cluster.create("_schemas", 1, 1, {"cleanup.policy": "compact"})
    version = {"subject": "orders-value", "version": 1}
    schema = version | {"id": 41, "schema": '"string"', "deleted": False}
    producer = Producer(cluster.client)
    producer.produce("_schemas", json.dumps(schema), json.dumps({"keytype": "SCHEMA", **version, "magic": 1}))
    assert producer.flush(120) == 0
    del producer

    assert "kafka-features upgrade" in cluster.klamm("migrate", "check", check=False).stdout
    node.stop()
    before = files()
    assert "metadata.version 14" in refusal(node.file)
    assert files() == before

    node.start_as("kafka")
    node.wait_for_start()
    assert "was upgraded" in cluster.tool("FeatureCommand", "upgrade", "--metadata", "3.7")
    cluster.settle()
    assert "does not run Klamm" in cluster.klamm("migrate", "finish", check=False).stderr
    node.stop()

    registry = f"127.0.0.1:{ports(1)[0]}"
    node.start_as("klamm", {"klamm.registry.listener": registry})
    assert cluster.settle()["stage"] == "trial"
    commit(cluster, "orders", "trial")
    eventually("the schema", lambda: http("GET", f"http://{registry}/schemas/ids/41")[1].get("schema") == '"string"')
    assert http("POST", f"http://{registry}/subjects/new/versions", {"schema": '"long"'})[1]["id"] == 42
    with pytest.raises(Exception, match="klamm migrate finish"):
        cluster.create("durable", 1, 1, {"klamm.durability": "fsync"})
    assert "klamm migrate finish" in cluster.klamm("topics", "restore", "orders", "--as", "copy", check=False).stderr
    assert "klamm migrate finish" in cluster.tool("FeatureCommand", "upgrade", "--feature", "kraft.version=1")

    cluster.klamm("migrate", "finish")
    cluster.create("durable", 1, 1, {"klamm.durability": "fsync"})
    assert "was upgraded" in cluster.tool("FeatureCommand", "upgrade", "--feature", "kraft.version=1")

    node.kill()
    node.start_as("klamm", {"controller.quorum.voters": ""})
    assert cluster.settle()["stage"] == "finished"
    commit(cluster, "orders", "finished")
    assert [one.value() for one in cluster.read("orders", 1)] == [b"Kafka", b"trial", b"finished"]
