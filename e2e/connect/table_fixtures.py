"""`table_fixtures.py N` writes `connect/lake/tables/fixtures/*-N.objects` with the programs in KLAMM_PROGRAMS.

The tables are in /mnt, so run it in a mount namespace with an empty tmpfs there. The records are those of the tests
that read the fixtures.
"""

import json
import shutil
import sys
import tempfile
from itertools import product
from pathlib import Path

from harness import Cluster, Worker, eventually
from sink_helpers import committed
from table_readers import sink

BUCKET = Path("/mnt")
FIXTURES = Path(__file__).parents[2] / "connect/lake/tables/fixtures"
RECORDS = 34


def record(offset):
    row = {"region": ["north", "south"][offset // 5 % 2], "price": offset}
    if offset >= 30:
        row |= {"price": offset + 0.5, "items": [{"n": 1}]}

    value = None if offset % 7 == 6 else json.dumps(row)
    return {"key": f"k{offset % 11 if offset % 3 else offset}", "value": "not JSON" if offset % 13 == 5 else value}


def change(offset):
    """The column `rank` is added without a default, which leaves a notice in the table."""
    row = {"id": offset, "region": "north", "qty": offset} | ({"rank": 1} if offset >= 2 else {})
    fields = [{"field": name, "type": "string" if name == "region" else "int32"} for name in row]
    schema = {"type": "struct", "fields": [{"field": "after", "type": "struct", "fields": fields}]}
    event = {"op": "c", "after": row, "source": {"ts_ms": offset + 1, "lsn": offset + 1}}

    return {"key": f'{{"id":{offset}}}', "value": json.dumps({"schema": schema, "payload": event})}


def fill(folder, cluster, connector):
    make, count = (change, 3) if connector["table.mode"] == "changes" else (record, RECORDS)
    cluster.create_topic("t")
    worker = Worker(folder, cluster, [connector]).start()
    try:
        for start in range(0, count, 3):
            end = min(start + 3, count)
            cluster.produce("t", map(make, range(start, end)))
            eventually("the table has the records", lambda end=end: committed(cluster, connector["name"]) == end)
    finally:
        worker.stop()


def write(folder, format, mode):
    cluster = Cluster(folder / "cluster").start()
    own = {"table_mode": mode, "table_partition_by": "region", "table_snapshot_retention_ms": 0}
    try:
        fill(folder, cluster, sink("t", BUCKET, format, **own))
    finally:
        cluster.kill()

    name = format.lower() + ("-changes" if mode == "changes" else "")
    with (FIXTURES / f"{name}-{sys.argv[1]}.objects").open("wb") as fixture:
        for file in sorted(filter(Path.is_file, BUCKET.glob("tables/**/*"))):
            fixture.write(f"{file.stat().st_size} {file.relative_to(BUCKET)}\n".encode() + file.read_bytes())
    shutil.rmtree(BUCKET / "tables")


if __name__ == "__main__":
    assert not any(BUCKET.iterdir()), f"{BUCKET} must be empty"
    for table in [*product(["Iceberg", "Delta"], ["upsert", "changes"]), ("Hudi", "append")]:
        with tempfile.TemporaryDirectory() as scratch:
            write(Path(scratch), *table)
