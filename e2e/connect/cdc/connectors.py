"""The settings of a source, the two workers that run it, and its events."""

import json
import re

from harness import Worker, eventually, klamm, program

CLASSES = {
    "postgres": "io.debezium.connector.postgresql.PostgresConnector",
    "mysql": "io.debezium.connector.mysql.MySqlConnector",
    "mariadb": "io.debezium.connector.mariadb.MariaDbConnector",
}
JSON = "org.apache.kafka.connect.json.JsonConverter"
KEEP_NULL = {"value.converter": JSON, "value.converter.replace.null.with.default": False}
NO_SCHEMAS = {"key.converter.schemas.enable": False, "value.converter.schemas.enable": False}
# The worker of `klamm up`. Its interval is the default, which the harness shortens.
KLAMM_UP = NO_SCHEMAS | {"offset.flush.interval.ms": 60_000}
QUICK_JVM = "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC"


def qualified(database, table):
    return f"{'public' if database.kind == 'postgres' else 'test'}.{table}"


def shortest_connector(database, tables):
    """Has only what a native source cannot know."""
    settings = {
        "name": "source",
        "connector.class": CLASSES[database.kind],
        "topic.prefix": "db",
        "database.hostname": "127.0.0.1",
        "database.port": database.port,
        "database.user": database.user,
        "database.password": database.password,
        "table.include.list": ",".join(qualified(database, table) for table in tables),
    }
    return settings | ({"database.dbname": "test"} if database.kind == "postgres" else {})


def connector(database, tables, reader=0):
    """Also runs on Java. Connectors of one database need different numbers in `reader`."""
    settings = shortest_connector(database, tables)
    if database.kind == "postgres":
        names = {"slot.name": f"slot{reader}", "publication.name": f"publication{reader}"}
        return settings | names | {"plugin.name": "pgoutput"}

    return settings | {"database.server.id": 100 + reader, "include.schema.changes": False}


def file_history(database, file):
    """Debezium needs a schema history for the binlog."""
    if database.kind == "postgres":
        return {}

    return {
        "schema.history.internal": "io.debezium.storage.file.history.FileSchemaHistory",
        "schema.history.internal.file.filename": file,
    }


def java_worker(folder, cluster, connectors, settings=None, options=QUICK_JVM):
    worker = Worker(folder, cluster, connectors, settings, {"KAFKA_OPTS": f"{options} -Duser.timezone=UTC"})
    worker.command = [program("klamm"), "connect", "--worker=java", *worker.files]
    return worker


def failure(worker, name="source"):
    """Returns the error of a failed connector or task."""
    status, body = worker.call("GET", f"/connectors/{name}/status")
    parts = [body["connector"], *body["tasks"]] if status == 200 else []
    return "".join(part["trace"] for part in parts if part["state"] == "FAILED")


def wait_while_running(worker, what, condition, seconds=120, name="source"):
    def unless_failed():
        if error := failure(worker, name):
            raise RuntimeError(f"the source has failed before {what}: {error}")
        return condition()

    return worker.wait_until(what, unless_failed, seconds)


def wait_until_healthy(worker):
    """Waits until no resync runs, no task complains and no health check fails."""

    def is_healthy():
        for table in worker.call("GET", "/connectors/source/resync")[1]["tables"]:
            # A migration can drop a table in the middle of its resync, or resync one before it has a topic.
            assert table["state"] == "sent" or table.get("failure") == "the table is no longer captured", str(table)
            for copy in table["copies"]:
                assert copy["state"] == "done" or "the topic is newer than the snapshot" in str(copy), str(table)

        names = worker.call("GET", "/connectors")[1]
        traces = [(name, task["trace"]) for name in names for task in worker.tasks(name) if task.get("trace")]
        assert not traces, str(traces)

        checks = re.findall(r'klamm_health{.*severity="(?:warning|critical)"} \d', worker.call("GET", "/metrics")[1])
        assert checks and not [check for check in checks if check.endswith("1")], str(checks)
        return True

    eventually("all connectors are healthy", is_healthy, pause=1)


def resync(worker, database, tables, delete_in=()):
    """Returns when the copies are repaired."""
    arguments = [qualified(database, table) for table in tables] + [f"--delete-in={sink}" for sink in delete_in]
    print(klamm("connect", "resync", "source", *arguments, "--execute", "--url", worker.url, timeout=600).stdout)


def stored_offsets(worker, name="source"):
    status, body = worker.call("GET", f"/connectors/{name}/offsets")
    return body["offsets"] if status == 200 else []


def events(cluster, topic):
    """Returns the envelopes without their schemas, and no tombstones."""
    values = (json.loads(record.value()) for record in cluster.consume(topic) if record.value())
    return [value.get("payload", value) for value in values]
