"""The random DML and DDL of test_replication.py through the native sources: with kills, moves and a failover."""

from contextlib import contextmanager
from functools import partial

import pytest
from cdc.bulk import CHUNKS, STOPS, BulkWorkload
from cdc.connectors import events
from cdc.databases import KINDS, kill_database, start_database
from cdc.relay import Relay
from cdc.shapes import create_tables
from cdc.standby import start_pair
from replication.driver import Replication
from replication.sources import Movable
from test_replication import verify

pytestmark = [pytest.mark.long, pytest.mark.parametrize("kind", KINDS)]


@contextmanager
def pipeline_through_relay(folder, cluster, database, target=None, settings=None, is_java=False):
    with Relay(database) as relay:
        source = Movable(folder / "source", cluster, database, relay.settings | CHUNKS | (settings or {}), is_java)
        bulk = BulkWorkload(source, relay)
        yield Replication(folder, source, target or database, [bulk]), bulk


def count_snapshot_rows(pipeline):
    topics = (pipeline.source.topic(workload.table) for workload in pipeline.workloads)
    return sum(event["op"] == "r" for topic in topics for event in events(pipeline.cluster, topic))


@pytest.mark.parametrize(("threads", "small_tables"), [(1, 0), (3, 40)])
def test_kills(tmp_path, cluster, kind, threads, small_tables):
    """MySQL runs without GTIDs here. With the small tables, the source stores its state by its edits."""
    database = start_database(tmp_path / "database", kind, ["--gtid-mode=OFF"] if kind == "mysql" else [])

    @contextmanager
    def dead_worker():
        pipeline.source.worker.kill()
        bulk.relay.cut()
        yield
        pipeline.source.worker.start()

    @contextmanager
    def dead_broker():
        cluster.kill()
        yield
        cluster.start()

    @contextmanager
    def dead_database():
        kill_database(database)
        bulk.relay.cut()
        yield
        database.start()

    def inside_transaction(outage):
        with bulk.inside_transaction(), outage():
            bulk.stop_at(None)

    def all_at_once():
        with dead_broker(), dead_database():
            pipeline.source.worker.kill()
        pipeline.source.worker.start()

    outages = [dead_worker, dead_broker, dead_database]
    create_tables(database, "small", small_tables, 1)
    settings = {"snapshot.max.threads": threads}
    with pipeline_through_relay(tmp_path, cluster, database, settings=settings) as (pipeline, bulk):
        pipeline.tables += [f"small_{number}" for number in range(small_tables)]
        bulk.stop_at(STOPS[0])
        pipeline.start()

        for outage, stop, next_stop in zip(outages, STOPS, [*STOPS[1:], None], strict=True):
            bulk.wait_until_stopped_at(stop)
            bulk.change_around(stop)
            with outage():
                bulk.stop_at(next_stop)
                if outage is dead_worker:
                    bulk.step()

        # Later transactions rewrite the rows, which would hide a mistake of the snapshot.
        bulk.wait_for_snapshot()
        for workload, replica in pipeline.replicas:
            replica.wait_until_equal(pipeline.sinks, workload.rows())

        faults = [partial(inside_transaction, outage) for outage in outages]
        pipeline.run([*faults, all_at_once, pipeline.source.crash, pipeline.source.rewind, pipeline.crash_sinks])
        verify(pipeline)

        for number in range(small_tables):
            assert {event["op"] for event in events(cluster, pipeline.source.topic(f"small_{number}"))} == {"r"}


def test_move_from_java_and_back(tmp_path, cluster, kind):
    database = start_database(tmp_path / "database", kind)

    def move():
        with bulk.inside_transaction():
            pipeline.source.worker.stop()
            bulk.relay.cut()
            bulk.stop_at(None)
            for workload in pipeline.workloads:
                workload.insert()
                workload.delete()
            pipeline.source.start_other_worker()

    with pipeline_through_relay(tmp_path, cluster, database, is_java=True) as (pipeline, bulk):
        rows = sum(len(workload.rows()) for workload in pipeline.workloads)
        pipeline.start()
        bulk.wait_for_snapshot()

        pipeline.run([move, move])

        # Java does not show the notices of the native source, which stay with its offsets.
        pipeline.source.worker.stop()
        pipeline.source.start_other_worker()

        assert count_snapshot_rows(pipeline) == rows
        verify(pipeline)


def test_failover(tmp_path, cluster, kind):
    database, standby = start_pair(tmp_path, kind)
    target = start_database(tmp_path / "target", kind)

    def fail_over():
        with bulk.inside_transaction():
            # The source can read these changes only from the replica.
            for workload in pipeline.workloads[:-1]:
                workload.insert()
                workload.delete()

            standby.catch_up()
            standby.take_over()
            bulk.relay.cut()
            bulk.stop_at(None)
        pipeline.source.crash()

    with pipeline_through_relay(tmp_path, cluster, database, target, standby.settings) as (pipeline, bulk):
        rows = sum(len(workload.rows()) for workload in pipeline.workloads)
        pipeline.start()
        bulk.wait_for_snapshot()
        standby.protect_position()

        pipeline.run([fail_over])
        assert count_snapshot_rows(pipeline) == rows
        verify(pipeline)
