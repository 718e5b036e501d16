"""A proxy that injects faults, and what the tests of the sinks share."""

import http.client
import json
import re
import subprocess
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import urlsplit

from confluent_kafka import ConsumerGroupTopicPartitions, KafkaException
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from harness import Process, Worker, klamm, ports, program

PLAIN_JSON = {"key.converter": "org.apache.kafka.connect.storage.StringConverter"}
PLAIN_JSON |= {"value.converter": "org.apache.kafka.connect.json.JsonConverter"}
PLAIN_JSON |= {"value.converter.schemas.enable": False}
DEAD_LETTERS = {"errors.tolerance": "all", "errors.deadletterqueue.topic.name": "dead"}
DEAD_LETTERS |= {"errors.deadletterqueue.topic.replication.factor": 1}
# A killed worker stays in its group until its session ends.
SHORT_SESSIONS = {"consumer.session.timeout.ms": 6000, "consumer.heartbeat.interval.ms": 500}


class Proxy(ThreadingHTTPServer):
    """`decide(request, forward)` returns the status, the body and perhaps headers, or None to cut the connection."""

    def __init__(self, target, decide, tls=None):
        [port] = ports(1)
        super().__init__(("127.0.0.1", port), Request)
        self.target, self.decide = urlsplit(target).netloc, decide
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{port}"
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True)

    def __enter__(self):
        threading.Thread(target=self.serve_forever, daemon=True).start()
        return self

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


class Request(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def forward(self, body=None):
        headers = {name: value for name, value in self.headers.items() if name.lower() != "content-length"}
        connection = http.client.HTTPConnection(self.server.target, timeout=120)
        try:
            connection.request(self.command, self.path, self.body if body is None else body, headers)
            response = connection.getresponse()
            return response.status, response.read(), dict(response.getheaders())
        finally:
            connection.close()

    def serve(self):
        self.body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        try:
            answer = self.server.decide(self, self.forward)
        except (OSError, http.client.HTTPException):
            answer = None
        if answer is None:
            self.close_connection = True
            return
        status, body, headers = (*answer, {})[:3]
        body = body if isinstance(body, bytes) else json.dumps(body).encode()
        self.send_response_only(status)
        for name, value in headers.items():
            if name.lower() not in ("content-length", "transfer-encoding", "connection"):
                self.send_header(name, value)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_PUT = do_POST = do_PATCH = do_DELETE = serve


def avro(cluster):
    converter = {"value.converter": "io.confluent.connect.avro.AvroConverter"}
    converter["value.converter.schema.registry.url"] = cluster.registry
    return converter | {"key.converter": PLAIN_JSON["key.converter"]}


def avro_values(cluster, topic, fields, rows):
    schema = json.dumps({"type": "record", "name": "Row", "fields": fields})
    serialize = AvroSerializer(SchemaRegistryClient({"url": cluster.registry}), schema)
    return [serialize(row, SerializationContext(topic, MessageField.VALUE)) for row in rows]


def committed(cluster, connector):
    """The sum of the group's offsets."""
    admin, group = cluster.admin(), f"connect-{connector}"
    try:
        found = admin.list_consumer_group_offsets([ConsumerGroupTopicPartitions(group)])[group].result()
    except KafkaException as error:
        raise AssertionError(f"the coordinator does not answer yet: {error}") from error
    return sum(max(partition.offset, 0) for partition in found.topic_partitions)


def check(folder, cluster, connector):
    """The exit code and the report of the check before the start."""
    files = Worker(folder, cluster, [connector]).files
    result = subprocess.run([program("klamm-worker"), "--check", *files], capture_output=True, text=True, check=False)
    return result.returncode, result.stderr


def follow_guide(folder, cluster, pages, changes, env=None):
    """Saves the files of guides, and runs the last one's `klamm connect`. `changes` give the addresses of the test."""
    [port] = ports(1)
    changes = changes | {"localhost:9092": f"{cluster.bootstrap}\nlisteners=http://127.0.0.1:{port}"}
    for page in pages:
        text = (Path(__file__).parents[2] / f"docs/guides/{page}.md").read_text()
        for name, content in re.findall(r"`(\w+\.properties)`:\n\n```properties\n(.*?)```", text, re.DOTALL):
            for old, new in changes.items():
                content = content.replace(old, new)
            (folder / name).write_text(content)
    saved = "".join(path.read_text() for path in folder.glob("*.properties"))
    assert all(new in saved for new in changes.values()), "the worker would use an address of the guide"
    arguments = re.search(r"^\$ klamm (connect .*)", text, re.MULTILINE)[1].split()
    command = Process([program("klamm"), *arguments], folder / "klamm.log", env, folder).start()
    command.wait_until("the worker is ready", lambda: "The worker is ready" in command.output())
    assert command.output().startswith("taking the native worker") and "is unknown" not in command.output()


def losses(worker, name, kind):
    """The `misfits` or `notices` of a connector's tasks."""
    return [one for task in worker.tasks(name) for one in task.get("losses", {}).get(kind, [])]


def accept(worker, name):
    """Dismisses the stored notices of a connector, which must have some."""
    klamm("connect", "accept", name, "--url", worker.url)


def trace(worker, connector):
    return "".join(task.get("trace") or "" for task in worker.tasks(connector))
