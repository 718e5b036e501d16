"""Random migrations, expired topics, lost positions, and kills inside repairs and resyncs.

Each copy becomes equal again. Only a lost position and a polling source need a command, which consents to deletes.
"""

import random

import pytest
from cdc.bulk import CHUNKS, FIRST, STOPS, BulkWorkload
from cdc.connectors import resync, wait_until_healthy
from cdc.databases import KINDS, start_database
from cdc.relay import Relay
from harness import Worker, eventually, klamm
from replication.driver import SEED, STEPS, Replication, create_replicas
from replication.migrations import Migrations
from replication.sources import Movable, ShortestCdc, ShortestPolling
from test_jdbc import rows


class Pipeline:
    """One worker has the source and the sinks, because a resync needs them in one Connect cluster."""

    def __init__(self, folder, cluster, database, relay):
        self.database = database
        self.source = Movable(folder, cluster, database, {}, is_java=False)
        self.bulk = BulkWorkload(self.source, relay)
        self.migrations = [Migrations(self.source, SEED, 1), Migrations(self.source, SEED + 1, 3)]

        workloads = [*self.migrations, self.bulk]
        self.replicas = create_replicas(folder, self.source, database, workloads)
        source = self.source.connector([one.table for one in workloads]) | relay.settings | CHUNKS
        source["snapshot.mode"] = "when_needed"
        sinks = [replica.connector for _, replica in self.replicas]
        self.worker = self.source.worker = Worker(folder / "worker", cluster, [source, *sinks]).start()
        self.settled_resyncs = set()
        self.has_lost_position = False

    def consent(self):
        """The log does not show why the rows have gone."""

        def have_ended():
            tables = self.worker.call("GET", "/connectors/source/resync")[1]["tables"]
            new = [table for table in tables if table["id"] not in self.settled_resyncs and table["state"] == "sent"]
            states = [copy["state"] for table in new for copy in table["copies"]]
            assert len(states) == len(self.replicas) and set(states) <= {"waiting", "done"}, str(tables)
            return {table["id"] for table in new}

        self.settled_resyncs = eventually("the resyncs have reached the copies", have_ended)
        sinks = [f"--delete-in={replica.name}" for _, replica in self.replicas]
        klamm("connect", "repair", "source", "--execute", *sinks, "--url", self.worker.url, timeout=600)
        self.has_lost_position = False

    def check(self):
        if self.has_lost_position:
            self.consent()
        for workload, replica in self.replicas:
            replica.wait_until_equal(self.worker, workload.rows())
        wait_until_healthy(self.worker)

    def resync_of_bulk(self):
        tables = self.worker.call("GET", "/connectors/source/resync")[1]["tables"]
        return next((one for one in tables if one["topic"] == self.source.topic(self.bulk.table)), {})

    def lose_position(self):
        def purge():
            [*_, last] = logs = self.database.query("show binary logs")
            self.database.query(f"purge binary logs to '{last[0]}'")
            return len(logs) == 1

        self.worker.kill()
        self.bulk.relay.cut()
        self.bulk.run(f"delete from {self.bulk.table} where id = {FIRST + self.bulk.next_number()}")
        for workload in self.migrations:
            workload.delete()
            workload.step()

        if self.source.is_postgres:
            eventually("the slot is free", lambda: rows(self.database, "select pg_drop_replication_slot('slot0')"))
        else:
            self.database.query("flush binary logs")
            eventually("the binlog is purged", purge)
        self.worker.start()
        self.has_lost_position = True

    def kill_inside_resync(self):
        """Kills in the middle of the snapshot, and again before all copies have applied it."""
        self.check()
        self.bulk.stop_at(STOPS[1])
        self.lose_position()
        self.bulk.wait("the snapshot is in the middle", lambda: self.bulk.relay.is_holding)
        self.bulk.change_around(STOPS[1])
        self.worker.kill()

        # No later snapshot may hide that a live row was deleted.
        untouched = {row["id"] for row in self.bulk.rows() if STOPS[2] < row["id"] < FIRST + 1000}
        for workload, replica in self.replicas:
            assert workload is not self.bulk or untouched <= {row["id"] for row in replica.read()}

        self.bulk.relay.cut()
        self.bulk.stop_at(None)
        self.worker.start()
        self.bulk.wait("the snapshot is sent", lambda: self.resync_of_bulk().get("state") == "sent")
        self.bulk.insert()
        self.source.crash()
        self.check()


def migrate(workloads, events):
    """Calls each event after a random step."""
    schedule = dict(zip(random.Random(SEED).sample(range(STEPS), len(events)), events, strict=True))
    for step in range(STEPS):
        for workload in workloads:
            workload.step()
            print(*workload.statements, sep=";\n")
            workload.statements.clear()
        if step in schedule:
            print("--", schedule[step].__name__)
            schedule[step]()


@pytest.mark.long
@pytest.mark.parametrize("kind", KINDS)
def test_copies_always_end_equal(tmp_path, cluster, kind):
    database = start_database(tmp_path / "database", kind)
    with Relay(database) as relay:
        pipeline = Pipeline(tmp_path, cluster, database, relay)
        pipeline.check()

        events = [pipeline.lose_position, pipeline.kill_inside_resync, *[pipeline.source.crash, pipeline.check] * 2]
        migrate(pipeline.migrations, events)

        pipeline.check()
        for workload, replica in pipeline.replicas:
            klamm("connect", "verify", replica.name, "--url", pipeline.worker.url)
            assert replica.differences(workload.rows()) == {}, replica.name


def start_shortest(folder, cluster, kind, server):
    database = start_database(folder / "database", server)
    source = kind(folder, cluster, database)
    migrations = [Migrations(source, SEED, 1), Migrations(source, SEED + 1, 3)]
    pipeline = Replication(folder, source, database, migrations, tables=[])

    pipeline.start()
    pipeline.wait_until_equal()
    return pipeline


@pytest.mark.long
@pytest.mark.parametrize("server", KINDS)
def test_no_command_is_needed_with_the_shortest_configuration(tmp_path, cluster, server):
    pipeline = start_shortest(tmp_path, cluster, ShortestCdc, server)

    def truncate():
        for workload in pipeline.workloads:
            workload.truncate()

    events = [pipeline.source.crash, truncate, pipeline.expire_topics, pipeline.wait_until_repaired] * 2
    migrate(pipeline.workloads, [*events, pipeline.kill_inside_repairs])
    pipeline.wait_until_repaired()
    klamm("connect", "verify", "source", "--url", pipeline.sinks.url, timeout=600)


@pytest.mark.long
@pytest.mark.parametrize("server", ["postgres", "mysql"])
def test_a_resync_suffices_for_what_no_poll_sees(tmp_path, cluster, server):
    pipeline = start_shortest(tmp_path, cluster, ShortestPolling, server)

    def repair():
        sinks = [replica.name for _, replica in pipeline.replicas]
        resync(pipeline.sinks, pipeline.source.database, pipeline.tables, sinks)
        pipeline.wait_until_equal()

        # Later changes need no command.
        for workload in pipeline.workloads:
            workload.insert()
            workload.update()
        pipeline.wait_until_equal()

    migrate(pipeline.workloads, [pipeline.source.crash, repair] * 2)
    repair()
