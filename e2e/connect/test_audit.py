"""The audit events of registry, console and worker. The routes are read from the source, so a new one needs a row."""

import json
import re
import subprocess
from base64 import b64encode
from collections import Counter
from html import unescape
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from threading import Thread
from urllib.parse import urlencode

from confluent_kafka import Producer
from harness.klamm import Cluster, Worker, klamm, program, write_properties
from harness.nodes import start_all
from harness.processes import Process, eventually, http, ports

ROOT = Path(__file__).parents[2]
SECRET = "hunter22"
MODULE = f'org.apache.kafka.common.security.plain.PlainLoginModule required username="ann" password="{SECRET}"'
LOGIN = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN"}
ANN = LOGIN | {"sasl.jaas.config": f"{MODULE};"}
SETTINGS = {
    "super.users": "User:ann;User:ANONYMOUS",
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "listener.security.protocol.map": "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
    "sasl.enabled.mechanisms": "PLAIN",
    "sasl.mechanism.inter.broker.protocol": "PLAIN",
    "listener.name.plaintext.plain.sasl.jaas.config": f'{MODULE} user_ann="{SECRET}" user_bob="{SECRET}";',
}
SINK = {"connector.class": "FileStreamSink", "topics": "orders", "file": "out.txt"}
SINK |= {"value.converter": "org.apache.kafka.connect.storage.StringConverter"}


def basic(user, password=SECRET):
    return {"Authorization": "Basic " + b64encode(f"{user}:{password}".encode()).decode()}


class Secured(Cluster):
    """Ann may do everything, and Bob nothing."""

    def __init__(self, folder, settings=None):
        super().__init__(folder, settings=SETTINGS | (settings or {}), registry=True, env={"KLAMM_LOG": "warn"})
        self.login = write_properties(folder / "ann.properties", ANN)
        self.expected = Counter()
        start_all(self.nodes)
        self.run("topics create orders --partitions 1")
        eventually("the registry answers", lambda: http("GET", self.registry, None, basic("ann"))[0] == 200)

    def run(self, command):
        return klamm(*command.split(), "-b", self.bootstrap, "--command-config", self.login).stdout

    def worker(self):
        settings = ANN | {f"{client}.{name}": ANN[name] for name in ANN for client in ("consumer", "admin")}
        return Worker(self.folder / "worker", self, settings=settings | {"klamm.rest.authentication": "kafka"}).start()

    def events(self, server):
        found = Counter()
        for user in ("ann", "bob"):
            timeline = self.run(f"timeline --user {user} -o json")
            assert SECRET not in timeline
            for audit in (event["audit"] for event in json.loads(timeline)["events"]):
                if audit and audit["server"] == server and not audit["repeats"]:
                    assert audit["address"] == "127.0.0.1"
                    found[user, audit["operation"], audit["resource"], audit["result"]] += 1
        return found

    def send_as_both(self, url, method, path, body=None, result="succeeded"):
        assert http(method, url + path, body, basic("bob"))[0] == 403
        status, answer = http(method, url + path, body, basic("ann"))
        assert (status < 400) == (result == "succeeded"), (path, answer)
        self.expect(method, path, result)

    def expect(self, method, path, result="succeeded"):
        self.expected["bob", method, path, "denied"] = 1
        self.expected["ann", method, path, result] += 1

    def check(self, server, process):
        def has_all():
            assert self.events(server) == self.expected
            return True

        eventually("the timeline has the events", has_all, 30)
        for log in (process.output(), self.nodes[0].output()):
            assert SECRET not in log
            for user, method, path, result in self.expected:
                fields = f'address="127.0.0.1" operation="{method}" resource="{path}" result="{result}"'
                assert f'server="{server}" principal="User:{user}" {fields}' in log

    def untested(self, source):
        """Returns the routes of an axum router that may change something, and have no event."""
        routes = set()
        for route in (ROOT / source).read_text().split(".route(")[1:]:
            methods = re.findall(r"(?<![:\w])(post|put|patch|delete)\(", route.split("\n}")[0])
            routes |= {(method.upper(), route.split('"')[1]) for method in methods}
        assert len(routes) > 10

        sent = "\n".join(f"{method} {path}" for _, method, path, _ in self.expected)

        def is_sent(method, path):
            pattern = re.sub("{[a-z]+}", "[^/ ]+", path.rstrip("/"))
            return re.search(f"^{method} (/connectors/out)?{pattern}$", sent, re.MULTILINE)

        return {path for method, path in routes if not is_sent(method, path)}


def test_the_registry_records_each_command(tmp_path):
    cluster = Secured(tmp_path)
    schema = {"schema": json.dumps({"type": "fixed", "name": SECRET, "size": 1})}
    rows = [
        ("Register", "POST", "/subjects/a/versions", schema),
        ("Register", "POST", "/subjects/b/versions", schema),
        ("Configure", "PUT", "/config/a", {"compatibility": "NONE"}),
        ("Configure", "DELETE", "/config/a", None),
        ("SetMode", "PUT", "/mode/a", {"mode": "READONLY"}),
        ("SetMode", "DELETE", "/mode/a", None),
        ("DeleteVersion", "DELETE", "/subjects/a/versions/1", None),
        ("DeleteSubject", "DELETE", "/subjects/b", None),
    ]
    routes = (ROOT / "registry/core/src/rest/mod.rs").read_text()
    assert {row[0] for row in rows} == set(re.findall(r"Command::(\w+)", routes))

    for command, method, path, body in rows:
        cluster.send_as_both(cluster.registry, method, path, body)
        if command == "Register":  # as each serializer does
            assert http(method, cluster.registry + path, body, basic("ann"))[0] == 200

    for user, password in (("bob", "wrong"), (SECRET, "bob")):
        assert http("GET", cluster.registry, None, basic(user, password))[0] == 401
    assert cluster.events("broker")["bob", "Authenticate", "Cluster:kafka-cluster", "denied"] == 1
    cluster.check("registry", cluster.nodes[0])


def test_repeated_denials_are_counted_and_exported(tmp_path):
    exported = []

    class Collector(BaseHTTPRequestHandler):
        def do_POST(self):
            exported.append(self.rfile.read(int(self.headers["Content-Length"])))
            self.send_response(200)
            self.end_headers()

    collector = HTTPServer(("127.0.0.1", 0), Collector)
    Thread(target=collector.serve_forever, daemon=True).start()
    cluster = Secured(tmp_path, {"klamm.otlp.endpoint": f"http://127.0.0.1:{collector.server_port}"})

    for _ in range(50):
        assert http("DELETE", f"{cluster.registry}/subjects/wages", None, basic("bob"))[0] == 403
    eventually("the event is exported", lambda: b"/subjects/wages" in b"".join(exported))
    cluster.nodes[0].stop()
    collector.shutdown()

    first, *counts = (line for line in cluster.nodes[0].output().splitlines() if "/subjects/wages" in line)
    assert "repeats" not in first
    assert sum(int(line.split("repeats=")[1]) for line in counts) == 49


def test_the_worker_records_each_route(tmp_path):
    cluster = Secured(tmp_path)
    worker = cluster.worker()
    config = SINK | {"note": SECRET}
    offset = {"partition": {"kafka_topic": "orders", "kafka_partition": 0}, "offset": {"kafka_offset": 0}}

    def send(*row):
        cluster.send_as_both(worker.url, *row)

    def tasks():
        return http("GET", f"{worker.url}/connectors/out/status", None, basic("ann"))[1].get("tasks")

    send("PUT", "/admin/loggers/root", {"level": "OFF"})
    send("PUT", "/admin/loggers/klamm_audit", {"level": "OFF"})
    send("POST", "/connectors", {"name": "out", "config": config})
    eventually("the task runs", tasks)
    send("POST", "/connectors/out/tasks/0/restart")
    send("POST", "/connectors/out/restart")
    send("PUT", "/connectors/out/config", config)
    send("PATCH", "/connectors/out/config", {"note": SECRET})
    for job in ("resync", "verify", "repair"):
        send("POST", f"/connectors/out/{job}", {"tables": ["none"]}, "failed")
    send("POST", "/connectors/out/accept", {"notice": SECRET})
    for action in ("topics/reset", "pause", "resume", "stop"):
        send("PUT", f"/connectors/out/{action}")
    eventually("the task has stopped", lambda: not tasks())
    send("PATCH", "/connectors/out/offsets", {"offsets": [offset]})
    send("DELETE", "/connectors/out/offsets")
    send("DELETE", "/connectors/out")

    assert http("GET", f"{worker.url}/connectors", None, basic("bob", "typo"))[0] == 401
    eventually("the login is anonymous", lambda: "reported by User:ann" in cluster.run("timeline --user ANONYMOUS"))
    assert "UNKNOWN_MEMBER_ID" not in cluster.run("timeline --user ann")

    cluster.check("worker", worker)
    assert cluster.untested("connect/worker/src/rest/routes.rs") == {"/connector-plugins/{name}/config/validate"}


class Person:
    def __init__(self, port, name):
        self.port, self.cookie = port, ""
        assert self.send("/login", {"user": name, "password": SECRET})[0] == 303

    def send(self, path, form=None):
        connection = HTTPConnection("127.0.0.1", self.port)
        connection.request("GET" if form is None else "POST", path, urlencode(form or {}), {"Cookie": self.cookie})
        with connection.getresponse() as response:
            self.cookie = response.getheader("Set-Cookie", self.cookie).split(";")[0]
            return response.status, response.read().decode()

    def hidden(self, path, form=None):
        fields = re.findall(r'type="hidden" name="([^"]+)" value="([^"]*)"', self.send(path, form)[1])
        return {name: unescape(value) for name, value in fields}


def test_browsing_causes_no_denial(tmp_path):
    cluster = Secured(tmp_path)
    [port] = ports(1)
    options = [f"--bootstrap={cluster.bootstrap}", f"--command-config={write_properties(tmp_path / 'login', LOGIN)}"]
    console = Process([program("klamm"), "console", f"--listen=127.0.0.1:{port}", *options], tmp_path / "console.log")
    console.start().wait_for_port(port)
    assert Person(port, "ann").send("/groups/other/reset", {"offsets": "orders:0:0"})[0] == 303
    login = write_properties(tmp_path / "bob", LOGIN | {"sasl.jaas.config": MODULE.replace('"ann"', '"bob"') + ";"})

    def run(command):
        arguments = [program("klamm"), *command.split(), "-b", cluster.bootstrap, "--command-config", login]
        return subprocess.run(arguments, capture_output=True, text=True, check=False).stdout

    def denied():
        return {(operation, name) for _, operation, name, result in cluster.events("broker") if result == "denied"}

    for resource in ("--topic orders", "--cluster"):
        cluster.run(f"acls add --allow-principal bob {resource} --operation Describe")
        assert "orders" in run("topics")
        assert "orders" in run("topics describe orders")
        assert ("other" in run("groups")) == (resource == "--cluster")
        assert "lacks the permission" in run("doctor -o json")

        bob = Person(port, "bob")
        for path in ("/", "/topics", "/topics/orders", "/groups", "/flow"):
            assert bob.send(path)[0] == 200
        assert denied() == set()

    run("groups describe other")
    assert denied() == {("FindCoordinator", "Group:other")}


def test_the_console_records_each_route(tmp_path):
    cluster = Secured(tmp_path)
    [port] = ports(1)
    options = [f"--listen=127.0.0.1:{port}", f"--registry={cluster.registry}", f"--connect={cluster.worker().url}"]
    options += [f"--bootstrap={cluster.bootstrap}", f"--command-config={write_properties(tmp_path / 'login', LOGIN)}"]
    console = Process([program("klamm"), "console", *options], tmp_path / "console.log").start()
    console.wait_for_port(port)
    ann, bob = Person(port, "ann"), Person(port, "bob")

    def post(path, form, status=303):
        assert bob.send(path, form)[0] == 403, path
        answer = ann.send(path, form)
        assert answer[0] == status, (path, answer[1].partition("<main")[2])
        cluster.expect("POST", path, "succeeded" if status == 303 else "failed")

    post("/topics", {"name": "t"})
    post("/topics/t/grow", {"partitions": 9})
    post("/topics/t/settings", {"setting": "retention.ms", "value": 1000})
    assert ann.send("/topics/t/records", {"value": SECRET})[0] == 303
    post("/topics/t/redrive", ann.hidden("/topics/t/redrive?topic=orders"))
    post("/groups/g/reset", {"offsets": "t:0:0"})
    post("/groups/g/max-lag", {"limit": "5m"})
    post("/groups/g/discards", {"do": "forget"})
    post("/groups/g/delete", {})
    topic = ann.hidden("/topics/t/empty") | {"name": "t"}
    post("/topics/t/empty", topic)
    post("/topics/t/delete", topic)
    post("/deleted-topics", topic | {"topic": "t"}, 400)  # this cluster has no backup

    post("/users", {"user": "carl", "password": SECRET, "mechanism": "SCRAM-SHA-256"})
    post("/users/delete", {"user": "carl"})
    post("/quotas", {"user": "carl", "quota": "producer_byte_rate", "limit": 1024})
    acl = {"resource": "Topic", "pattern": "Literal", "name": "t", "principal": "User:carl", "host": "*"}
    for path in ("/acls", "/acls/delete"):
        post(path, acl | {"operation": "Read", "permission": "Allow"})

    for path, schema in (("/new-schema", '"int"'), ("/schemas/s/new", '"long"')):
        form = {"subject": "s", "format": "AVRO", "schema": schema}
        post(path, ann.hidden(path, form | {"do": "check"}) | form | {"do": "save"})
    post("/schemas/s/level", {"level": "NONE"})

    fields = {f"set.{name}": value for name, value in (SINK | {"name": "out"}).items()}
    post("/new-connector", fields | {"pool": 0, "class": "FileStreamSink", "do": "save"})
    post("/connectors/out/edit", ann.hidden("/connectors/out/edit") | {"do": "save"})
    post("/connectors/out", {"do": "pause"})

    login = LOGIN | {"sasl.username": "ann", "sasl.password": SECRET}
    producer = Producer(cluster.client_settings() | login | {"transactional.id": "open"})
    producer.init_transactions()
    producer.begin_transaction()
    producer.produce("orders", "a")
    producer.flush()
    cluster.run("acls add --allow-principal bob --transactional-id open --operation Describe")
    post("/transactions", ann.hidden("/transactions"))
    assert cluster.events("broker")["ann", "InitProducerId", "TransactionalId:open", "succeeded"] == 1

    page = ann.send("/timeline?user=bob")[1]
    assert "CreateTopics Topic:t from 127.0.0.1 was denied" in page and "was created" not in page

    for name, person in (("ann", ann), ("bob", bob)):
        person.send("/logout", {})
        cluster.expected.update((name, "POST", path, "succeeded") for path in ("/login", "/logout"))

    cluster.check("console", console)
    assert cluster.untested("console/server/src/routes.rs") == {"/topics/{name}/records", "/topics/{name}/record/again"}
