"""Runs random DML and DDL with faults, from a source into JDBC copies, Iceberg and Delta.

KLAMM_REPLICATION_SEED is the first seed, and KLAMM_REPLICATION_STEPS the number of DDL statements for each table.
"""

import os
import random
from functools import partial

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
    for workload in workloads:
        topic = source.topic(workload.table)
        source.cluster.create_topic(topic, workload.partitions)
        replicas.append((workload, DatabaseCopy(target, topic, source.sink_settings)))
        replicas += [(workload, LakeTable(folder, topic, format, **lake)) for format in ("Iceberg", "Delta")]
    return replicas


class Replication:
    """The JDBC copies are in the database `target`."""

    def __init__(self, folder, source, target, more_workloads=()):
        self.source = source
        self.cluster = source.cluster
        self.workloads = [Workload(source.database, source, seed, *table) for seed, table in enumerate(TABLES, SEED)]
        self.workloads += more_workloads

        self.replicas = create_replicas(folder, source, target, self.workloads)
        self.sinks = Worker(folder / "sinks", self.cluster, [replica.connector for _, replica in self.replicas])

    def start(self):
        self.source.start([workload.table for workload in self.workloads])
        self.sinks.start()

    def crash_sinks(self):
        self.sinks.kill()
        self.sinks.start()

    def rewind_sinks(self):
        for _, replica in self.replicas:
            reset_offsets(self.sinks, replica.name)

    def run(self, faults):
        """Calls each fault after a random step. Returns when the sinks have all changes."""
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

        self.wait_for_sinks()

    def wait_for_sinks(self):
        def has_all(replica, records):
            replica.complaint(self.sinks)
            return committed(self.cluster, replica.name) >= records

        for workload, replica in self.replicas:
            records = self.cluster.count(self.source.topic(workload.table))
            eventually(f"{replica.name} has all records", partial(has_all, replica, records))
