"""Sources that ran at 84087ec0, which marked its offsets. With that commit's programs in KLAMM_PROGRAMS, this file
writes their fixture."""

import json
import tempfile
from pathlib import Path

from harness import Cluster, Worker, http, servers
from jdbc.common import HERE, wait
from jdbc.upgrade import PLAIN, connector

FIXTURE = HERE / "84087ec0.json"
FIRST = [1]
LATER = [2, 3]
JOIN = "select a.*, b.id other from orders a left join orders b on b.id = a.id and b.id <> 2"


def connectors(cluster, database):
    """Each writes the topic of its name."""
    avro = {}
    for part in ("key", "value"):
        avro[f"{part}.converter"] = "io.confluent.connect.avro.AvroConverter"
        avro[f"{part}.converter.schema.registry.url"] = cluster.registry

    kinds = {"plain": PLAIN, "legacy": PLAIN, "bulk": PLAIN | {"mode": "bulk"}, "avro": avro}
    kinds["join"] = {"table.whitelist": "", "query": JOIN, "transforms.k.fields": "at,other"}
    common = connector(database, "table") | {"mode": "incrementing", "transforms.k.fields": "price,fee,at"}
    return [common | {"name": name, "transforms.r.replacement": name} | own for name, own in kinds.items()]


def prepare(cluster, database):
    database.query("create table orders (id serial, price numeric not null, fee money, at timestamp not null)")
    for one in connectors(cluster, database):
        cluster.create_topic(one["name"])


def insert(database, ids):
    for row in ids:
        database.query(f"insert into orders values ({row}, {row}.5, 3, '2025-05-05 10:00')")


def run(folder, cluster, database, ids, mapping):
    """Inserts rows, and returns the new keys and values of each topic. `mapping` is for the source `legacy`."""
    insert(database, ids)
    all_settings = {one["name"]: one for one in connectors(cluster, database)}
    all_settings["legacy"]["klamm.mapping"] = mapping

    starts = {name: cluster.count(name) for name in all_settings}
    worker = Worker(folder, cluster, all_settings.values()).start()
    wait(lambda: all(cluster.count(name) >= start + len(ids) for name, start in starts.items()))
    assert worker.stop() == 0

    return {
        name: [[part.decode("latin-1") for part in (one.key(), one.value())] for one in cluster.consume(name)[start:]]
        for name, start in starts.items()
    }


def restore(folder, cluster, database):
    fixture = json.loads(FIXTURE.read_text())
    prepare(cluster, database)
    insert(database, FIRST)
    (folder / "offsets").write_bytes(bytes.fromhex(fixture["offsets"]))

    for version in fixture["schemas"]:
        url = f"{cluster.registry}/subjects/{version['subject']}/versions"
        assert http("POST", url, {"schema": version["schema"]})[1]["id"] == version["id"]
    for name, records in fixture["first"].items():
        cluster.produce(name, [{"key": key.encode("latin-1"), "value": row.encode("latin-1")} for key, row in records])
    return fixture


def record(folder, cluster, database):
    prepare(cluster, database)
    fixture = {"first": run(folder, cluster, database, FIRST, "legacy")}
    fixture["offsets"] = (folder / "offsets").read_bytes().hex()
    fixture["schemas"] = sorted(http("GET", f"{cluster.registry}/schemas")[1], key=lambda version: version["id"])
    return fixture | {"later": run(folder, cluster, database, LATER, "auto")}


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        server = servers.Postgres(Path(scratch)).start()
        brokers = Cluster(Path(scratch, "cluster"), registry=True).start()
        try:
            FIXTURE.write_text(json.dumps(record(Path(scratch), brokers, server), indent=1) + "\n")
        finally:
            brokers.kill()
            server.kill()
