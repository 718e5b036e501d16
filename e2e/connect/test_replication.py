"""Random DML and DDL on a real database, with kills and rewinds, into JDBC copies, Iceberg and Delta."""

import re
from functools import partial

import pytest
from cdc.databases import KINDS, start_database
from harness import eventually
from replication.driver import Replication
from replication.replicas import DatabaseCopy
from replication.sources import Debezium, Movable, Polling, ShortestCdc, ShortestPolling
from sink_helpers import losses, trace

SOURCES = [Polling, Debezium]


@pytest.mark.long
@pytest.mark.parametrize("server", ["postgres", "mysql"])
@pytest.mark.parametrize("kind", SOURCES)
def test_copies_end_equal_or_name_the_difference(tmp_path, cluster, kind, server):
    database = start_database(tmp_path / "database", server)
    source = kind(tmp_path / "source", cluster, database)
    pipeline = Replication(tmp_path, source, database)

    pipeline.start()
    pipeline.run([source.crash, source.rewind, pipeline.crash_sinks, pipeline.crash_sinks, pipeline.rewind_sinks])
    verify(pipeline)


@pytest.mark.long
@pytest.mark.parametrize("server", KINDS)
@pytest.mark.parametrize("kind", [ShortestCdc, ShortestPolling])
def test_copies_end_equal_with_the_shortest_configuration(tmp_path, cluster, kind, server):
    database = start_database(tmp_path / "database", server)
    source = kind(tmp_path, cluster, database)
    pipeline = Replication(tmp_path, source, database)

    # A repair would hide a wrong value that came with a record.
    pipeline.start({"klamm.repair": "manual"})
    pipeline.wait_until_equal()
    pipeline.run([source.crash, source.crash, pipeline.rewind_sinks])
    for workload, replica in pipeline.replicas:
        replica.wait_until_equal(source.worker, workload.published_rows(), workload.truncated)

    pipeline.start()
    pipeline.wait_until_equal()
    pipeline.run([source.crash, pipeline.expire_topics, pipeline.kill_inside_repairs, pipeline.rewind_sinks])
    pipeline.wait_until_repaired()


def verify(pipeline):
    source = pipeline.source
    sinks = pipeline.sinks

    # A notice must outlast its task.
    pipeline.crash_sinks()
    if isinstance(source, Polling):
        source.crash()
    for workload, replica in pipeline.replicas:
        check(sinks, workload, replica)

    # The remedy of each notice is a snapshot.
    for workload, replica in pipeline.replicas:
        if workload.truncated and isinstance(replica, DatabaseCopy):
            replica.database.query(f"delete from {replica.name}")
    for workload in pipeline.workloads:
        workload.send_all_rows()
        source.settle(workload)

    pipeline.wait_for_sinks()
    for workload, replica in pipeline.replicas:
        assert replica.differences(workload.rows()) == {}, replica.name
        replica.dismiss_notice(sinks)


def failing_checks(worker, connector):
    """Returns the text of the health checks that the connector fails."""
    text = trace(worker, connector)
    failing = r'klamm_health{check="\w+-(needs-attention|changing-values)",severity="warning"} 1'
    is_failing = "needs attention" in text and re.search(failing, worker.call("GET", "/metrics")[1])
    return text if is_failing else ""


def check(sinks, workload, replica):
    def is_named(name):
        text = failing_checks(sinks, replica.name)

        # A native CDC source states its DDL, so it reports what that does to rows, and the sinks do not.
        if isinstance(workload.source, Movable):
            problems = (notice["problem"] for notice in losses(workload.source.worker, "source", "notices"))
            text = " ".join([text, *(problem for problem in problems if workload.table in problem)])
        return re.search(rf"\b{name}\b", text)

    differences = replica.differences(workload.rows(), workload.truncated)
    print(replica.name, "differs in", list(differences))
    assert workload.hard or not differences, f"{replica.name}: {differences}"

    for name, example in differences.items():
        eventually(f"a health check names {name} of {replica.name}: {example}", partial(is_named, name), 60)
