"""Sources that ran at 309b13e5. With that commit's programs in KLAMM_PROGRAMS, this file writes their fixture."""

import base64
import json
import tempfile
from pathlib import Path

from harness import Cluster, Worker, servers
from jdbc.common import HERE, JAVA_ZONE, SOURCE, login, wait
from jdbc.source_cases import KEYED

FIXTURE = HERE / "309b13e5.json"
ZONES = ["+02:00", "-05:00"]
PARTITIONS = 6
FIRST = ["10:00:00"]
# The last is where Java would read the offset west of UTC.
LATER = ["10:00:30", "11:00:00", "12:00:00", "15:00:00"]
PLAIN = {"key.converter.schemas.enable": False, "value.converter.schemas.enable": False}
PLAIN |= {f"{part}.converter": "org.apache.kafka.connect.json.JsonConverter" for part in ("key", "value")}
TABLE = {"table.whitelist": "orders"}
# By their topics.
SOURCES = {
    "table": TABLE,
    "query": {"query": "select * from orders", "mode": "incrementing", "transforms.k.fields": "id"},
    "plain": TABLE | PLAIN | {"mode": "timestamp"},
    "zoned": TABLE | PLAIN | {"timestamp.column.name": "seen", "transforms.k.fields": "id,seen"},
    "bulk": TABLE | PLAIN | {"mode": "bulk"},
}


def connector(database, name):
    route = {"transforms": "k,r", "transforms.r.type": "org.apache.kafka.connect.transforms.RegexRouter"}
    route |= {"transforms.r.regex": ".*", "transforms.r.replacement": name, "topic.prefix": "in"}
    url = login(database, database.url, "?serverTimezone=America/Denver" if name == "zoned" else "")
    url |= {} if name == "zoned" else JAVA_ZONE
    return {"name": name} | SOURCE | url | KEYED | route | SOURCES[name]


def prepare(cluster, database, zone):
    database.query(f"set global time_zone = '{zone}'")
    database.query("drop table if exists orders")
    database.query("create table orders (id serial primary key, at timestamp not null, seen datetime not null)")
    insert(database, FIRST)
    for name in SOURCES:
        cluster.create_topic(name, PARTITIONS)


def insert(database, clocks):
    for clock in clocks:
        database.query(f"insert into orders (at, seen) values ('2025-05-05 {clock}', '2025-05-05 {clock}')")


def row_id(record):
    document = json.loads(record.value())
    return document.get("payload", document)["id"]


def run(folder, cluster, connectors, last):
    """Returns the records of each topic, after the row `last` has arrived."""
    worker = Worker(folder, cluster, connectors).start()
    names = [one["name"] for one in connectors]
    wait(lambda: all(last in map(row_id, cluster.consume(name)) for name in names))
    assert worker.stop() == 0
    return {name: sorted(cluster.consume(name), key=row_id) for name in names}


def places(topics):
    return {name: [f"{one.partition()} {one.key().decode()}" for one in records] for name, records in topics.items()}


def record_zone(folder, database, zone):
    cluster = Cluster(folder / "cluster").start()
    prepare(cluster, database, zone)
    connectors = [connector(database, name) for name in SOURCES]

    first = run(folder, cluster, connectors, len(FIRST))
    offsets = base64.b64encode((folder / "offsets").read_bytes()).decode()
    records = {
        name: [{"key": one.key().decode(), "value": one.value().decode(), "partition": one.partition()} for one in own]
        for name, own in first.items()
    }

    insert(database, LATER)
    later = run(folder, cluster, connectors, len(FIRST + LATER))
    cluster.kill()
    return {"offsets": offsets, "records": records, "places": places(later)}


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        server = servers.MySql(Path(scratch)).start()
        fixture = {zone: record_zone(Path(scratch, str(n)), server, zone) for n, zone in enumerate(ZONES)}
        server.kill()
    FIXTURE.write_text(json.dumps(fixture, indent=1) + "\n")
