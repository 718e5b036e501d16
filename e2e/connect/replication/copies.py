"""The table `t` of a database, with a JDBC copy and a lakehouse table in one worker."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from threading import Event

from cdc.connectors import qualified, shortest_connector
from cdc.databases import numbers, start_database
from confluent_kafka import OFFSET_END, TopicPartition
from harness import Worker, eventually
from replication.replicas import DatabaseCopy, LakeTable
from replication.sources import Debezium
from sink_helpers import trace

TABLE = "create table t (id int primary key, n int)"


def expire(cluster, topic):
    """Deletes all records, as retention would."""
    admin = cluster.admin()
    partitions = admin.list_topics().topics[topic].partitions
    for deletion in admin.delete_records([TopicPartition(topic, n, OFFSET_END) for n in partitions]).values():
        deletion.result(60)


def set_state(worker, names, action):
    """Returns when the tasks have carried out `pause`, `stop` or `resume`."""
    wanted = {"pause": {"PAUSED"}, "stop": set(), "resume": {"RUNNING"}}[action]
    for name in names:
        assert worker.call("PUT", f"/connectors/{name}/{action}")[0] < 300
    for name in names:
        eventually(f"{name} obeys {action}", lambda name=name: {one["state"] for one in worker.tasks(name)} == wanted)


def last_repairs(worker, name="source"):
    return {(one["sink"], one["table"]): one for one in worker.call("GET", f"/connectors/{name}/repair")[1]["tables"]}


@contextmanager
def writing(database, statements, pause):
    done = Event()

    def write():
        with closing(database.connect()) as session:
            for statement in statements:
                if done.wait(pause):
                    return
                session.cursor().execute(statement)

    with ThreadPoolExecutor() as pool:
        writer = pool.submit(write)
        try:
            yield
        finally:
            done.set()
            writer.result()


class Copies:
    """The rows from 1 to `rows` have 0 in `n`. The JDBC copy is in `target`, or else beside the table."""

    def __init__(
        self,
        folder,
        cluster,
        kind="postgres",
        definition=(TABLE,),
        rows=3,
        target=None,
        partitions=2,
        prefix="db",
        options=(),
    ):
        self.folder = folder
        self.cluster = cluster
        folder.mkdir(exist_ok=True)
        self.database = start_database(folder / "database", kind, options)
        self.run(*definition, f"insert into t (id, n) select n, 0 from {numbers(self.database, 1, rows)}")

        self.source = shortest_connector(self.database, ["t"]) | {"topic.prefix": prefix}
        self.table = qualified(self.database, "t")
        self.topic = f"{prefix}.{self.table}"
        cluster.create_topic(self.topic, partitions)

        self.jdbc = DatabaseCopy(target or self.database, self.topic, Debezium.sink_settings)
        self.lake = LakeTable(folder, self.topic, "Iceberg", table_mode="changes")
        self.replicas = [self.jdbc, self.lake]
        self.worker = None

    def run(self, *statements):
        for statement in statements:
            self.database.query(statement)

    def names(self):
        return [replica.name for replica in self.replicas]

    def start(self, connectors=None, settings=None):
        """Replaces a running worker."""
        assert not self.worker or not self.worker.is_running() or self.worker.stop() == 0
        connectors = connectors or [self.source, *(replica.connector for replica in self.replicas)]
        self.worker = Worker(self.folder / "worker", self.cluster, connectors, settings).start()

    def expect(self, rows=None, replicas=None):
        """Takes `n` by id. The default is what the table has."""
        rows = dict(self.database.query("select id, n from t")) if rows is None else rows
        for replica in replicas or self.replicas:
            replica.wait_until_equal(self.worker, [{"id": id, "n": n} for id, n in rows.items()])

    def wait_for_records(self, count):
        eventually(f"the topic has {count} records", lambda: self.cluster.count(self.topic) >= count)

    def miss(self, *statements):
        """The records of these statements, each of which changes a row, expire before the sinks read them."""
        set_state(self.worker, self.names(), "stop")
        count = self.cluster.count(self.topic)
        self.run(*statements)
        self.wait_for_records(count + len(statements))
        expire(self.cluster, self.topic)
        set_state(self.worker, self.names(), "resume")

    @contextmanager
    def repaired(self, cause="", replicas=None):
        """Ends when each copy has had a new repair with this text in its cause."""
        before = list(last_repairs(self.worker).values())
        yield

        def has_ended():
            found = last_repairs(self.worker)
            for replica in replicas or self.replicas:
                report = found.get((replica.name, self.table))
                assert report and report not in before and cause in (report["cause"] or ""), str(found)
            return True

        eventually("the copies are repaired", has_ended, 300)

    def wait_for_notice(self, text, names=None):
        def is_shown(name):
            shown = trace(self.worker, name)
            assert text in shown, f"it says {shown!r}"
            return True

        for name in names or self.names():
            eventually(f"{name} says {text}", lambda name=name: is_shown(name), 60)
