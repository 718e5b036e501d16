"""Runs random DML and DDL with faults, from a source into JDBC copies, Iceberg and Delta.

KLAMM_REPLICATION_SEED is the first seed, and KLAMM_REPLICATION_STEPS the number of DDL statements for each table.
"""

import os
import random
from functools import partial

from cdc.connectors import KLAMM_UP, resync
from harness import Worker, eventually
from replication.replicas import DatabaseCopy, LakeTable
from replication.sources import reset_offsets
from replication.workload import Workload
from sink_helpers import committed

SEED = int(os.environ.get("KLAMM_REPLICATION_SEED", "1"))
STEPS = int(os.environ.get("KLAMM_REPLICATION_STEPS", "16"))
# Whether the changes are hard, and the number of partitions.
TABLES = [(False, 1), (False, 3), (True, 1)]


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
        self.source = source
        self.cluster = source.cluster
        self.workloads = [Workload(source.database, source, seed, *table) for seed, table in enumerate(tables, SEED)]
        self.workloads += more_workloads

        self.replicas = create_replicas(folder, source, target, self.workloads)
        self.tables = [workload.table for workload in self.workloads]
        sinks = [replica.connector for _, replica in self.replicas]
        if source.is_shortest:
            connectors = [source.connector(self.tables), *sinks]
            self.sinks = source.worker = Worker(folder / "worker", self.cluster, connectors, KLAMM_UP)
        else:
            self.sinks = Worker(folder / "sinks", self.cluster, sinks)

    def start(self):
        if not self.source.is_shortest:
            self.source.start(self.tables)
        self.sinks.start()

    def resync(self, workloads):
        """A copy needs consent to delete if it applies no deletes, or if its source has skipped a TRUNCATE."""
        archived = [workload for workload in workloads if workload.truncated or not self.source.reads_log]
        sinks = [replica.name for workload, replica in self.replicas if workload in archived]
        resync(self.sinks, self.source.database, [workload.table for workload in workloads], sinks)

    def wait_until_equal(self):
        for workload, replica in self.replicas:
            replica.wait_until_equal(self.sinks, workload.rows())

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
