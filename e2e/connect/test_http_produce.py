"""Produce over HTTP: the routes, the public clients, the caller's rights, and changes of leaders."""

import json
import shutil
import signal
import socket
import subprocess
import threading
import time
from base64 import b64encode
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPConnection, HTTPResponse
from pathlib import Path

import pytest
from confluent_kafka import Producer
from confluent_kafka.admin import NewTopic
from harness import Cluster, eventually, http, install, klamm, ports, write_properties
from test_audit import ANN, LOGIN, SECRET, SETTINGS, basic

ON = {"klamm.http.produce.enable": True, "auto.create.topics.enable": False}
JSON = {"Content-Type": "application/vnd.kafka.json.v2+json"}
BINARY = {"Content-Type": "application/vnd.kafka.binary.v2+json"}
ONE = {"records": [{"value": 1}]}


@pytest.fixture
def cluster(tmp_path):
    cluster = Cluster(tmp_path / "cluster", settings=ON, registry=True).start()
    cluster.create_topic("orders", 3)
    return cluster


def post(cluster, path, *records, headers=JSON):
    return http("POST", f"{cluster.registry}/topics/{path}", {"records": records}, headers)


def stored(cluster, topic):
    return {(record.partition(), record.offset()): record for record in cluster.consume(topic)}


def find(cluster, topic, answer):
    """The records at the places that a successful response names."""
    status, body = answer
    assert status == 200, body
    records = stored(cluster, topic)
    return [records[place["partition"], place["offset"]] for place in body["offsets"]]


def test_records_arrive_as_they_were_sent(cluster):
    value = '{"z":12345678901234567890123,"price":0.10,"e":1E+400,"text":"ä \\" 😀","a":[-0,null,true]}'
    spaced = value.replace(",", " ,\n").replace("ä", "\\u00e4").replace("😀", "\\ud83d\\ude00")
    body = f'\ufeff{{"records": [{{"key": {spaced}, "value": {spaced}}}, {{"key": "k", "value": null}}]}}'
    first, second = find(cluster, "orders", http("POST", f"{cluster.registry}/topics/orders", body.encode(), JSON))
    assert [first.key(), first.value(), second.key(), second.value()] == [*[value.encode()] * 2, b'"k"', None]
    assert abs(first.timestamp()[1] / 1000 - time.time()) < 600

    now = int(time.time() * 1000) - 5
    headers = [{"key": "trace", "value": "AP8="}, {"key": "none", "value": None}]
    record = {"key": "", "value": "AP8", "timestamp": now, "headers": headers}
    answer = post(cluster, "orders/partitions/2/", record, headers=BINARY)
    [found] = find(cluster, "orders", answer)
    assert (found.partition(), found.key(), found.value(), found.timestamp()[1]) == (2, b"", b"\0\xff", now)
    assert found.headers() == [("trace", b"\0\xff"), ("none", None)]

    place = {"partition": 2, "offset": found.offset(), "error_code": None, "error": None}
    assert answer[1] == {"offsets": [place], "key_schema_id": None, "value_schema_id": None}
    assert post(cluster, "orders?async=true", {"value": 1}) == (204, "")
    assert cluster.count("orders") == 4


def test_keys_get_the_partitions_of_javas_producer(cluster):
    cluster.create_topic("keyed", 7)
    keys = [f"customer-{number}".encode() for number in range(200)]
    producer = Producer(cluster.client_settings() | {"partitioner": "murmur2_random"})
    for key in keys:
        producer.produce("keyed", key=key)
    assert producer.flush(120) == 0
    expected = {record.key(): record.partition() for record in cluster.consume("keyed")}

    answer = post(cluster, "keyed", *({"key": b64encode(key).decode()} for key in keys), headers=BINARY)
    found = [(record.key(), record.partition()) for record in find(cluster, "keyed", answer)]
    assert found == [(key, expected[key]) for key in keys]

    keyless = {post(cluster, "keyed", {"value": 1})[1]["offsets"][0]["partition"] for _ in range(200)}
    assert keyless == set(range(7))


def test_a_refused_request_writes_nothing(cluster):
    def check(expected, text, body=ONE, headers=JSON, path="/topics/orders", method="POST"):
        status, answer = http(method, cluster.registry + path, body, headers)
        assert (status, answer["error_code"]) == (int(str(expected)[:3]), expected), answer
        assert text in answer["message"]

    def after_a_good_one(record):
        return {"records": [{"value": "YQ=="}, record]}

    check(400, "line 1, column 14", b'{"records": [')
    check(400, "twice", b'{"records": [{"value": {"a": 1, "a": 2}}]}')
    check(400, "nesting", b"[" * 100_000)
    check(422, "must have records", {"records": []})
    check(422, "must have records", {"id": 7})
    check(422, "records[1] has the unknown field vaule", after_a_good_one({"vaule": 1}))
    check(422, "records[1] is a number", after_a_good_one(7))
    check(422, "Base64", after_a_good_one({"value": "not base64"}), BINARY)
    check(422, "timestamp", after_a_good_one({"timestamp": -1}))
    check(422, "another partition", after_a_good_one({"partition": 1}), path="/topics/orders/partitions/0")
    check(40402, "0 to 2", after_a_good_one({"partition": 3}))
    check(40402, "0 to 2", path="/topics/orders/partitions/-1")
    check(40401, "no topic other", path="/topics/other")
    check(405, "only POST", None, method="GET")
    check(413, "10000 records", {"records": [{}] * 10_001})
    check(413, "at most 4194304 bytes", b" " * (5 << 20))
    check(501, "no HTTP consumers", path="/consumers/group")
    for kind in ("application/json", "text/plain", "application/vnd.kafka.avro.v2+json"):
        check(415, JSON["Content-Type"], headers={"Content-Type": kind})

    check(40301, "another site", headers=JSON | {"Origin": "https://other.example"})
    check(40301, "another site", headers=JSON | {"Sec-Fetch-Site": "same-site"})
    rebound = {"Host": "other.example:8081", "Origin": "http://other.example:8081"}
    check(40301, "klamm.registry.allowed.hosts", headers=JSON | rebound)
    assert cluster.count("orders") == 0

    assert post(cluster, "orders", {"value": 1}, headers=JSON | {"Host": "ingress.example"})[0] == 200
    assert post(cluster, "orders", {"value": 1}, headers=JSON | {"Origin": cluster.registry})[0] == 200


def test_oversized_and_stalled_bodies_are_refused(cluster):
    def begin(length):
        connection = socket.create_connection(("127.0.0.1", int(cluster.registry.rsplit(":")[-1])), timeout=60)
        head = f"POST /topics/orders HTTP/1.1\r\nHost: a\r\nContent-Type: {JSON['Content-Type']}\r\n"
        connection.sendall(f"{head}Content-Length: {length}\r\n\r\n{{".encode())
        return connection

    # The server's own limit would close them after 75 s, without a response.
    connections = [(begin(length), status) for length, status in [(1 << 40, 413), (5 << 20, 413), (100, 408)]]
    assert post(cluster, "orders", {"value": 1})[0] == 200
    for connection, status in connections:
        with connection, HTTPResponse(connection) as response:
            response.begin()
            assert response.status == status and response.read() and connection.recv(1) == b""


def test_the_topic_checks_each_record(cluster):
    cluster.create_topic("small", config={"max.message.bytes": 1000})
    values = [f"{number:100}" for number in range(100)]
    status, body = post(cluster, "small", *({"value": value} for value in [*values[:50], "x" * 1000, *values[50:]]))
    refused = body["offsets"].pop(50)
    assert (status, refused["error_code"], refused["offset"]) == (413, 50002, None)
    assert "was not written" in refused["error"] == refused["message"] == body["message"]
    assert [json.loads(record.value()) for record in find(cluster, "small", (200, body))] == values
    assert [place["offset"] for place in body["offsets"]] == list(range(100))

    for topic, config, reason in [
        ("compact", {"cleanup.policy": "compact"}, "record 1 of the batch has no key"),
        ("typed", {"klamm.schema.validation": "id"}, "because its batch has an invalid one"),
    ]:
        cluster.create_topic(topic, config=config)
        status, body = post(cluster, topic, {"key": 1, "value": None}, {"value": 1})
        assert status == 422 and reason in body["offsets"][0]["error"], body
        assert "was not written: " in body["offsets"][1]["error"]
        assert len(find(cluster, topic, post(cluster, topic, {"key": 1}))) == cluster.count(topic) == 1

    assert http("POST", f"{cluster.registry}/subjects/a/versions", {"schema": '"int"'})[0] == 200
    assert post(cluster, "_schemas", {"key": 1, "value": 1})[0] == 422


def test_the_settings_of_the_broker_hold(tmp_path):
    cluster = Cluster(tmp_path / "cluster", settings={"auto.create.topics.enable": True}, registry=True).start()
    [node] = cluster.nodes

    def answer_after(settings):
        node.stop()
        node.add_settings(settings)
        return post(cluster.start(), "new", {"value": 1})

    status, body = post(cluster, "new", {"value": 1})
    assert status == 404 and "klamm.http.produce.enable" in body["message"]
    assert len(find(cluster, "new", answer_after({"klamm.http.produce.enable": True}))) == 1

    # The registry has an open listener only by default, and others may have to use the one with a login.
    node.add_listeners("OPEN://127.0.0.1:{},LOGIN://127.0.0.1:{}".format(*ports(2)))
    protocols = "PLAINTEXT:PLAINTEXT,OPEN:PLAINTEXT,LOGIN:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT"
    login = {"listener.security.protocol.map": protocols, "sasl.enabled.mechanisms": "SCRAM-SHA-512"}
    status, body = answer_after(login)
    assert status == 403 and "klamm.registry.security.listener" in body["message"], body
    assert answer_after({"klamm.registry.security.listener": "OPEN"})[0] == 200


CLIENTS_OF_PYTHON = """
import sys, kafka_bridge_client, kafka_rest
kafka_rest.Producer(kafka_rest_api_url=sys.argv[1], topic_id="clients").produce([7], "order", ["proxy"])
bridge = kafka_bridge_client.KafkaBridgeProducer(sys.argv[1], timeout=120)
assert bridge.send("clients", {"key": "bridge", "value": b"\\0"}, binary=True)
"""

CLIENT_OF_NODE = """
const topic = new (require("kafka-rest"))({url: process.argv[1]}).topic("clients");
topic.produce({key: "node", value: "ä"}, (error, answer) => console.log(error ?? answer.offsets[0].offset));
"""


def test_public_clients_produce_unchanged(cluster):
    package = Path(install.__file__).with_name("rest-client")

    def install_package(folder):
        shutil.copytree(package, folder)
        install.fetch("npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund", "--prefix", folder)

    of_node = install.once("rest-client", (package / "package-lock.json").read_text(), install_package)
    python = install.venv("rest-clients") / "bin/python"
    cluster.create_topic("clients")

    subprocess.run([python, "-c", CLIENTS_OF_PYTHON, cluster.registry], check=True, env={"NO_PROXY": "*"})
    assert subprocess.check_output(["node", "-e", CLIENT_OF_NODE, cluster.registry], cwd=of_node) == b"2\n"
    assert [(record.key(), record.value()) for record in cluster.consume("clients")] == [
        (b'"proxy"', b'{"endpoint":"order","payload":7}'),
        (b"bridge", b"\0"),
        (b"node", "ä".encode()),
    ]


class Secured(Cluster):
    """The brokers log in as Ann, who may do everything."""

    def client_settings(self):
        return super().client_settings() | LOGIN | {"sasl.username": "ann", "sasl.password": SECRET}

    def run(self, command):
        login = write_properties(self.folder / "ann.properties", ANN)
        return klamm(*command.split(), "-b", self.bootstrap, "--command-config", login).stdout


def test_the_callers_rights_and_quotas_hold_on_another_broker(tmp_path):
    cluster = Secured(tmp_path / "cluster", 2, SETTINGS | ON, registry=True)
    url, cluster.registry = cluster.registry, None
    cluster.start().registry = url
    admin, bob = cluster.admin(), JSON | basic("bob")
    for topic in ("orders", "salaries"):
        admin.create_topics([NewTopic(topic, 1, replica_assignment=[[2]])])[topic].result()

    def status(topic, headers=bob, value=1):
        return post(cluster, topic, {"value": value}, headers=headers)[0]

    assert [status("orders", JSON), status("orders", JSON | basic("bob", "wrong"))] == [401, 401]
    assert [status("orders"), status("missing")] == [403, 403]
    cluster.run("acls add --allow-principal=User:bob --topic=orders --operation=Write --allow-host=127.0.0.1")
    eventually("Bob may write", lambda: status("orders") == 200)
    assert (status("salaries"), cluster.count("salaries")) == (403, 0)

    def denials():
        events = (event["audit"] for event in json.loads(cluster.run("timeline --user bob -o json"))["events"])
        return {(one["operation"], one["resource"], one["result"]) for one in events if one}

    eventually("the denial is in the audit log", lambda: ("Produce", "Topic:salaries", "denied") in denials())

    # Only the leader counts the bytes, so it knows the caller. Each request here has a new connection.
    cluster.run("quotas set --user bob producer_byte_rate=1000")
    eventually("Bob must pause", lambda: status("orders", value="x" * 100_000) == 429, pause=0)
    count = cluster.count("orders")
    connection = HTTPConnection(url.removeprefix("http://"), timeout=120)
    connection.request("POST", "/topics/orders", json.dumps(ONE), bob)
    response = connection.getresponse()
    assert response.status == 429 and int(response.headers["Retry-After"]) > 5
    assert status("orders", JSON | basic("ann"), "x" * 100_000) == 200
    assert cluster.count("orders") == count + 1


def test_a_retry_after_the_append_writes_nothing_twice(tmp_path):
    settings = ON | {"klamm.leader.demotion.enable": False, "broker.session.timeout.ms": 120_000}
    cluster = Cluster(tmp_path / "cluster", 3, settings, registry=True).start()
    admin, follower = cluster.admin(), cluster.nodes[2]
    admin.create_topics([NewTopic("orders", 2, replica_assignment=[[1, 3], [2, 3]])])["orders"].result()

    def offsets():
        status, body = post(cluster, "orders", {"value": 1, "partition": 0}, {"value": 1, "partition": 1})
        assert status == 200, body
        return [place["offset"] for place in body["offsets"]]

    def has_timed_out(url):
        return 'klamm_produce_batches_total{error="REQUEST_TIMED_OUT"}' in http("GET", f"{url}/metrics")[1]

    assert offsets() == [0, 0]
    follower.signal(signal.SIGSTOP)
    with ThreadPoolExecutor() as pool:
        waiting = pool.submit(offsets)
        eventually("both leaders have given up once", lambda: all(map(has_timed_out, cluster.http[:2])))
        assert not waiting.done(), "the response waits for the follower"
        follower.signal(signal.SIGCONT)
        assert waiting.result() == [1, 1]
    assert (offsets(), cluster.count("orders")) == ([2, 2], 6)


def test_each_answer_is_true_while_leaders_fail(tmp_path):
    cluster = Cluster(tmp_path / "cluster", 3, ON, registry=True).start()
    cluster.create_topic("orders", 6, {"min.insync.replicas": 2})
    answers, is_over = {}, threading.Event()

    def send(sender):
        number = 0
        while not is_over.wait(0.01):
            number += 1
            values = [f"{sender}-{number}-{partition}" for partition in range(6)]
            status, body = post(cluster, "orders", *({"value": v, "partition": p} for p, v in enumerate(values)))
            assert status == 200, body
            answers.update({(o["partition"], o["offset"]): v for o, v in zip(body["offsets"], values, strict=True)})

    def wait_for_progress():
        count = len(answers)
        eventually("records are written", lambda: len(answers) > count + 120 or any(one.done() for one in senders))

    def wait_in_sync():
        def partitions():
            return cluster.admin().list_topics().topics["orders"].partitions.values()

        eventually("all replicas are in sync", lambda: all(len(one.isrs) == 3 for one in partitions()))

    _, second, third = cluster.nodes
    with ThreadPoolExecutor() as pool:
        senders = [pool.submit(send, sender) for sender in range(4)]
        try:
            # While a broker is frozen, leaders append batches and cannot acknowledge them in time.
            for node, how in [(second, signal.SIGSTOP), (third, signal.SIGKILL), (second, signal.SIGTERM)]:
                wait_for_progress()
                node.signal(how)
                if how != signal.SIGSTOP:
                    node.wait()
                wait_for_progress()
                node.signal(signal.SIGCONT)
                cluster.start()
                wait_in_sync()
        finally:
            is_over.set()
        for sender in senders:
            sender.result()

    assert {place: json.loads(record.value()) for place, record in stored(cluster, "orders").items()} == answers
