"""The sources of the replication tests."""

from cdc.connectors import KEEP_NULL, connector, file_history, java_worker, qualified, shortest_connector
from debezium.source import UNWRAP
from harness import Worker, eventually
from test_jdbc import login

KEY_IS_ID = {"transforms": "key", "transforms.key.type": "org.apache.kafka.connect.transforms.ValueToKey"}
KEY_IS_ID |= {"transforms.key.fields": "id"}


def polling_connector(database, tables, settings):
    own = {"name": "source", "connector.class": "io.confluent.connect.jdbc.JdbcSourceConnector"}
    own |= {"table.whitelist": ",".join(tables), "topic.prefix": f"db.{qualified(database, '')}"}
    return own | login(database) | KEY_IS_ID | settings


def reset_offsets(worker, name):
    assert worker.call("PUT", f"/connectors/{name}/stop")[0] < 300
    eventually(f"{name} has no offsets", lambda: worker.call("DELETE", f"/connectors/{name}/offsets")[0] == 200)
    assert worker.call("PUT", f"/connectors/{name}/resume")[0] < 300


class Source:
    """Runs the connector `source` in a worker of its own."""

    # It writes Debezium's events, which have deletions and the defaults of columns.
    reads_log = False
    # No connector has a setting that only tunes or repairs, and all share a worker like that of `klamm up`.
    is_shortest = False
    sink_settings = {}

    def __init__(self, folder, cluster, database):
        self.folder = folder
        self.cluster = cluster
        self.database = database
        self.is_postgres = "postgres" in database.url
        self.worker = None

    def topic(self, table):
        return f"db.{'public' if self.is_postgres else 'test'}.{table}"

    def create_worker(self, tables):
        raise NotImplementedError

    def start(self, tables):
        self.worker = self.create_worker(tables).start()

    def settle(self, workload):
        """Returns when the next DDL may follow."""

    def crash(self):
        self.worker.kill()
        self.worker.start()

    def rewind(self):
        """Makes it repeat records."""
        raise NotImplementedError


class Polling(Source):
    def connector(self, tables):
        own = {"mode": "incrementing", "incrementing.column.name": "revision"}
        return polling_connector(self.database, tables, own)

    def create_worker(self, tables):
        own = {"poll.interval.ms": 100, "connection.backoff.ms": 200}
        return Worker(self.folder, self.cluster, [self.connector(tables) | own])

    def settle(self, workload):
        """It would not see a schema that lasts less than a poll."""
        wait_for_last_row(self, workload)

    def rewind(self):
        reset_offsets(self.worker, "source")


class ShortestPolling(Polling):
    is_shortest = True


class Debezium(Source):
    reads_log = True
    sink_settings = UNWRAP | {"delete.enabled": True}

    def connector(self, tables):
        own = {"poll.interval.ms": 50, "skipped.operations": "none"}
        if self.is_postgres:
            own["publication.autocreate.mode"] = "filtered"
        return connector(self.database, tables) | file_history(self.database, self.folder / "history") | own

    def create_worker(self, tables):
        """Offsets are stored seldom, so that a crash repeats events of earlier schemas."""
        connectors = [self.connector(tables) | KEEP_NULL]
        return java_worker(self.folder, self.cluster, connectors, {"offset.flush.interval.ms": 8000})

    def start(self, tables):
        """Without offsets a crash leads to a second snapshot, which would miss deletions."""
        super().start(tables)
        offsets = self.folder / "offsets"
        position = b'"lsn"' if self.is_postgres else b'"ts_sec"'
        self.worker.wait_until("an offset is stored", lambda: offsets.exists() and position in offsets.read_bytes())
        self.first_offsets = offsets.read_bytes()

    def settle(self, workload):
        """For PostgreSQL it takes keys and defaults from the present catalog, and not from the log."""
        wait_for_last_row(self, workload)

    def rewind(self):
        """PostgreSQL's slot only moves forward."""
        self.worker.kill()
        if not self.is_postgres:
            (self.folder / "offsets").write_bytes(self.first_offsets)
        self.worker.start()


class ShortestCdc(Source):
    reads_log = True
    is_shortest = True
    sink_settings = Debezium.sink_settings

    def connector(self, tables):
        return shortest_connector(self.database, tables)


class Movable(Debezium):
    """One connector file for the native worker and for Java's. Both use the same file of offsets."""

    def __init__(self, folder, cluster, database, settings, is_java):
        super().__init__(folder, cluster, database)
        self.settings = settings
        self.is_java = is_java

    def create_worker(self, tables):
        self.tables = tables
        create = java_worker if self.is_java else Worker
        connectors = [self.connector(tables) | (KEEP_NULL if self.is_java else {}) | self.settings]
        return create(self.folder, self.cluster, connectors, {"offset.flush.interval.ms": 2000})

    def start_other_worker(self):
        self.is_java = not self.is_java
        if self.is_java and not self.is_postgres:
            # Debezium's schema history lacks the DDL that the native source has read.
            (self.folder / "history").unlink()
            self.settings |= {"snapshot.mode": "recovery"}

        self.worker = self.create_worker(self.tables).start()


def wait_for_last_row(source, workload):
    [(revision,)] = source.database.query(f"select max(revision) from {workload.table}")
    wanted = f'"revision":{revision},'.encode()

    def has_arrived():
        if failed := [task for task in source.worker.tasks("source") if task["state"] == "FAILED"]:
            raise RuntimeError(failed)
        return any(wanted in (record.value() or b"") for record in source.cluster.consume(source.topic(workload.table)))

    eventually(f"{workload.table} is read", has_arrived, 300)
