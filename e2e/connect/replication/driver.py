"""Runs random DML and DDL with faults, from a source into JDBC copies, Iceberg and Delta.

KLAMM_REPLICATION_SEED is the first seed, and KLAMM_REPLICATION_STEPS the number of DDL statements for each table.
"""

import os
import random
from contextlib import closing, contextmanager
from functools import partial

from cdc.connectors import KLAMM_UP, wait_until_healthy
from harness import Worker, eventually
from replication.copies import expire, set_state
from replication.replicas import DatabaseCopy, LakeTable
from replication.sources import reset_offsets, wait_for_last_row
from replication.workload import Workload
from sink_helpers import committed

SEED = int(os.environ.get("KLAMM_REPLICATION_SEED", "1"))
STEPS = int(os.environ.get("KLAMM_REPLICATION_STEPS", "16"))
# Whether the changes are hard, and the number of partitions.
TABLES = [(False, 1), (False, 3), (True, 1)]
LOCK_WAITS = {
    "postgres": "select 1 from pg_locks where not granted",
    "mysql": "select 1 from information_schema.innodb_trx where trx_state = 'LOCK WAIT'",
}


def create_replicas(folder, source, target, workloads):
    """Creates the topics, and returns each copy with its workload."""
    replicas = []
    lake = {"table_mode": "changes" if source.reads_log else "upsert", "table_commit_interval_ms": 1000}
    if source.is_shortest:
        lake["table_commit_interval_ms"] = None

    for workload in workloads:
        topic = source.topic(workload.table)
        source.cluster.create_topic(topic, workload.partitions)
        replicas.append((workload, DatabaseCopy(target, topic, source.sink_settings)))
        replicas += [(workload, LakeTable(folder, topic, format, **lake)) for format in ("Iceberg", "Delta")]
    return replicas


class Replication:
    """The JDBC copies are in the database `target`."""

    def __init__(self, folder, source, target, more_workloads=(), tables=TABLES):
        self.folder = folder
        self.source = source
        self.cluster = source.cluster
        self.workloads = [Workload(source.database, source, seed, *table) for seed, table in enumerate(tables, SEED)]
        self.workloads += more_workloads

        self.replicas = create_replicas(folder, source, target, self.workloads)
        self.tables = [workload.table for workload in self.workloads]
        self.sinks = None

    def start(self, settings=None):
        """All sinks get the `settings`. With the shortest configuration, it replaces a running worker."""
        sinks = [replica.connector | (settings or {}) for _, replica in self.replicas]
        if self.source.is_shortest:
            assert not self.sinks or self.sinks.stop() == 0
            connectors = [self.source.connector(self.tables), *sinks]
            self.sinks = self.source.worker = Worker(self.folder / "worker", self.cluster, connectors, KLAMM_UP)
        else:
            self.source.start(self.tables)
            self.sinks = Worker(self.folder / "sinks", self.cluster, sinks)
        self.sinks.start()

    def wait_until_equal(self):
        for workload, replica in self.replicas:
            replica.wait_until_equal(self.sinks, workload.rows())

    def wait_until_repaired(self):
        self.wait_until_equal()
        wait_until_healthy(self.sinks)

    @contextmanager
    def missing(self, action):
        """The records of all changes so far expire while the sinks are in the state of `action`."""
        names = [replica.name for _, replica in self.replicas]
        set_state(self.sinks, names, action)
        yield

        for workload in self.workloads:
            if self.source.reads_log:
                workload.insert()
                workload.delete()
            workload.update()
            workload.insert()
            wait_for_last_row(self.source, workload)
            expire(self.cluster, self.source.topic(workload.table))
        set_state(self.sinks, names, "resume")

    def expire_topics(self):
        with self.missing("pause"):
            for workload in self.workloads:
                workload.step()
        self.insert_rows()

    def insert_rows(self):
        """A polling source has settled when its topic has the last row."""
        for workload in self.workloads:
            workload.insert()

    def kill_inside_repairs(self):
        """The topics are empty, so only a repair waits for a row of a JDBC copy, or writes a file of a lake."""
        workload, copy = self.replicas[-3]
        workload.insert()
        self.wait_until_equal()

        key = workload.ids.pop() if self.source.reads_log else workload.ids[-1]
        change = "delete from {}" if self.source.reads_log else f"update {{}} set revision = {workload.next_number()}"
        with closing(copy.database.connect()) as session:
            with self.missing("stop"):
                workload.run(f"{change.format(workload.table)} where id = {key}")
                session.cursor().execute("begin")
                session.cursor().execute(f"select * from {copy.name} where id = {key} for update")
                files = set(self.folder.glob("*/tables/**/*.parquet"))

            def has_written():
                return set(self.folder.glob("*/tables/**/*.parquet")) - files

            is_waiting = partial(copy.database.query, LOCK_WAITS[copy.database.kind.replace("mariadb", "mysql")])
            eventually("a repair writes a file or waits", lambda: has_written() or is_waiting(), pause=0.01)
            self.crash_sinks()
            eventually("a repair waits for the row", is_waiting, pause=0.3)
            self.sinks.kill()
        self.sinks.start()
        self.insert_rows()

    def crash_sinks(self):
        self.sinks.kill()
        self.sinks.start()

    def rewind_sinks(self):
        for _, replica in self.replicas:
            reset_offsets(self.sinks, replica.name)

    def run(self, faults):
        """Calls each fault after a random step. The last change of each table is an insert."""
        schedule = dict(zip(random.Random(SEED).sample(range(STEPS), len(faults)), faults, strict=True))
        for step in range(STEPS):
            for workload in self.workloads:
                self.source.settle(workload)
                if step == 1 and workload.hard and self.source.reads_log:
                    workload.truncate()
                workload.step()
            if step in schedule:
                schedule[step]()

        for workload in self.workloads:
            workload.insert()
            self.source.settle(workload)
            print(";\n".join(workload.statements))

        if not self.source.is_shortest:  # it would take a minute to commit its offsets
            self.wait_for_sinks()

    def wait_for_sinks(self):
        def has_all(replica, records):
            replica.complaint(self.sinks)
            return committed(self.cluster, replica.name) >= records

        for workload, replica in self.replicas:
            records = self.cluster.count(self.source.topic(workload.table))
            eventually(f"{replica.name} has all records", partial(has_all, replica, records))
