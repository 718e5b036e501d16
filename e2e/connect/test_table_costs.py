"""The memory of many partitions, the files of changing rows, and idle tables. `measure_tables.py` has the figures."""

import json
import random
import time
from pathlib import Path

import pytest
from harness import Worker, eventually
from sink_helpers import committed
from table_readers import READERS, columns, sink, wait_for

pytestmark = pytest.mark.long


def records(keys, step):
    chance = random.Random(step)
    rows = ({"id": n, "step": step, "text": chance.randbytes(1000).hex()} for n in keys)
    return [{"key": str(row["id"]), "value": json.dumps(row)} for row in rows]


def test_readers_find_the_rows_of_a_delta_file_that_was_split(tmp_path, cluster):
    cluster.create_topic("users")
    cluster.produce("users", records(range(8000), 0))
    connector = sink("users", tmp_path / "lake", "Delta", table_mode="upsert", table_commit_interval_ms=3000)
    worker = Worker(tmp_path / "worker", cluster, [connector]).start()
    steps = dict.fromkeys(range(8000), 0)

    chance = random.Random(1)
    for step in range(1, 5):
        wait_for(worker, connector, rows=len(steps), lagSeconds=0)
        if step == 3:
            worker.kill()
            worker.start()

        keys = chance.sample(range(8000), 2)
        cluster.produce("users", records(keys, step))
        steps |= dict.fromkeys(keys, step)
    eventually("the table has all records", lambda: committed(cluster, connector["name"]) == 8008)

    location = wait_for(worker, connector)["location"]
    for read in READERS["Delta"]:
        assert columns(read(location), "id", "step") == sorted(steps.items())


@pytest.mark.parametrize("format", ["Delta", "Hudi"])
def test_the_copies_of_many_partitions_stay_within_the_budget(tmp_path, cluster, format):
    """The files have 40 MB, and copying all at once would take three times that."""
    cluster.create_topic("users")
    cluster.produce("users", records(range(40_000), 0))
    own = {"table_mode": "upsert" if format == "Delta" else "append", "table_partition_by": "bucket(32, id)"}
    connector = sink("users", tmp_path / "lake", format, table_commit_interval_ms=3000, **own)
    worker = Worker(tmp_path / "worker", cluster, [connector]).start()
    eventually("the table is full", lambda: committed(cluster, connector["name"]) == 40_000, 300)
    worker.kill()

    worker = Worker(tmp_path / "worker", cluster, [connector], {"klamm.memory.bytes": 64 << 20}).start()
    wait_for(worker, connector, lagSeconds=0)
    before = worker.resident_mib()
    cluster.produce("users", records(range(0, 40_000, 100), 1))
    eventually("the table has the updates", lambda: committed(cluster, connector["name"]) == 40_400, 300)

    assert worker.resident_mib("VmHWM") - before < 48


def test_an_idle_table_rests_and_keeps_its_commit_interval(tmp_path, cluster):
    cluster.create_topic("users")
    connector = sink("users", tmp_path / "lake", table_commit_interval_ms=10_000)
    worker = Worker(tmp_path / "worker", cluster, [connector]).start()

    def count_wakeups():
        threads = Path(f"/proc/{worker.child.pid}/task").iterdir()
        statuses = [(thread / "status").read_text() for thread in threads]
        return sum(int(status.split("\nvoluntary_ctxt_switches:")[1].split()[0]) for status in statuses)

    def measure():
        before = count_wakeups()
        time.sleep(6)
        return count_wakeups() - before

    wait_for(worker, connector, rows=0)
    awake = measure()
    eventually("the task rests", lambda: measure() < 0.7 * awake, 60)

    cluster.produce("users", records([1], 0))
    sent = time.monotonic()
    wait_for(worker, connector, rows=1)
    assert time.monotonic() - sent < 13
