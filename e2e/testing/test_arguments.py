"""Settings, topics and ports as arguments."""

import json
import re
import socket
import subprocess
import sys
from pathlib import Path

import pytest
from confluent_kafka.admin import AdminClient, ConfigResource
from harness.processes import eventually, ports
from klamm import Cluster
from test_cluster import broker_setting, manifest, produce, resource, run

AUTHORIZER = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"


def klamm(*arguments, code=0):
    result = subprocess.run(["klamm", *arguments], capture_output=True, text=True)
    assert result.returncode == code, result.stderr
    return result


def partitions(servers):
    topics = AdminClient({"bootstrap.servers": servers}).list_topics(timeout=60).topics
    return {name: len(topic.partitions) for name, topic in topics.items() if not name.startswith("_")}


def test_a_setting_changes_nothing_else():
    config = {"num.partitions": 3, "delete.topic.enable": False, "log.cleanup.policy": ["delete"]}

    with Cluster(config=config, topics={"Plain_1": None, "wide": 6}) as cluster:
        assert produce(cluster.client_config(), "automatic") == 0
        assert partitions(cluster.bootstrap_servers) == {"automatic": 3, "Plain_1": 3, "wide": 6}
        assert broker_setting(cluster, "delete.topic.enable") == "false"
        assert "," not in cluster.bootstrap_servers


def test_arguments_override_the_file():
    pools = [{"name": "brokers", "replicas": 1, "config": {"num.partitions": 7}}]
    file = manifest(resource("Cluster", "shop", pools=pools), resource("Topic", "orders", partitions=12))

    with Cluster(file=file, config={"num.partitions": 2}, topics=["orders:4", "other"]) as cluster:
        assert partitions(cluster.bootstrap_servers) == {"orders": 4, "other": 2}


def test_markers_merge_their_settings():
    Path("test_marked.py").write_text("""
import pytest
from confluent_kafka.admin import AdminClient

pytestmark = pytest.mark.klamm(brokers=2, config={"num.partitions": 5, "default.replication.factor": 2})

@pytest.mark.klamm(config={"num.partitions": 3}, topics="orders")
def test_marked(klamm):
    topic = AdminClient(klamm.client_config()).list_topics(timeout=60).topics["orders"]
    assert [len(partition.replicas) for partition in topic.partitions.values()] == [2, 2, 2]
""")
    subprocess.run([sys.executable, "-m", "pytest", "-p", "klamm.plugin", "test_marked.py"], check=True)


@pytest.mark.parametrize("access", ["super.users=User:ANONYMOUS", "allow.everyone.if.no.acl.found=true"])
def test_an_authorizer_needs_no_authentication(access):
    assert json.loads(run("klamm acls list -o json", "--set", AUTHORIZER, "--set", access)) == []


@pytest.mark.parametrize(
    ("options", "code", "message"),
    [
        ("--set num.partitions", 2, "NAME=VALUE"),
        ("--set num.partition=3", 1, "--set: .*did you mean num.partitions"),
        ("--set num.partitions=many", 1, "--set: .*num.partitions"),
        ("--set listeners=A://localhost:1", 1, "--set: `klamm up` sets listeners$"),
        ("--set super.users=User:ann --secure", 1, "--set: `klamm up` sets super.users"),
        (f"--set {AUTHORIZER}", 0, "locks out all clients"),
        ("--set num.io.threads=3", 0, "num.io.threads has no effect"),
        ("--topic orders:0", 2, "positive integer"),
        ("--topic orders:3:1", 2, "positive integer"),
        ("--topic a,b", 2, "not a valid topic name"),
        ("--topic __consumer_offsets", 2, "belongs to the brokers"),
    ],
)
def test_a_wrong_argument_is_explained(options, code, message):
    assert re.search(message, klamm("run", *options.split(), "--", "true", code=code).stderr)


@pytest.mark.parametrize("option", ["--port", "--registry-port"])
def test_the_command_does_not_run_beside_another_server(option):
    with socket.create_server(("127.0.0.1", 0)) as other:
        port = other.getsockname()[1]
        result = klamm("run", f"{option}={port}", "--", "echo", "ran", code=1)

    assert result.stdout == "" and f"another process uses port {port}" in result.stderr


def test_run_serves_fixed_ports():
    broker, registry = ports(2)
    script = f"klamm topics -b localhost:{broker}; klamm schemas list --registry http://localhost:{registry}"

    assert "orders" in run(script, f"--port={broker}", f"--registry-port={registry}", "--topic=orders")


def test_a_lasting_cluster_takes_changes_and_keeps_its_settings(request):
    [port] = ports(1)
    servers = f"localhost:{port}"
    up = ["up", "-d", "--data=kept", "--brokers=1", f"--port={port}", "--no-registry", "--no-console"]
    request.addfinalizer(lambda: klamm("down", "--data=kept"))

    def settings():
        admin = AdminClient({"bootstrap.servers": servers})
        [answer] = admin.describe_configs([ConfigResource("broker", "0")]).values()
        return [answer.result()[name].value for name in ("log.retention.ms", "auto.create.topics.enable")]

    klamm(*up, "--set=log.retention.ms=99999999999", "--topic=orders:2")
    klamm(*up, "--set=auto.create.topics.enable=false", "--topic=orders:4", "--topic=hello")
    assert settings() == ["99999999999", "false"]
    eventually("the topic has grown", lambda: partitions(servers) == {"hello": 3, "orders": 4})

    assert "nothing was applied" in klamm(*up, "--set=log.retention.ms=1", "--topic=orders:3", code=1).stderr
    klamm("down", "--data=kept")
    assert "keeps --set log.retention.ms" in klamm(*up).stderr
    assert settings() == ["99999999999", "false"]

    klamm(*up, "--unset=auto.create.topics.enable")
    assert settings() == ["99999999999", "true"]
