"""Tables under kills, beside Spark, and in Iceberg's own REST catalog."""

import itertools
import json
import os
import random
import subprocess
import threading
import time
from pathlib import Path

import pytest
from confluent_kafka import Producer
from harness import Cluster, Process, Worker, eventually, install, ports
from table_readers import READERS, columns, local, sink, wait_for

pytestmark = pytest.mark.long
JVM = "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC"


@pytest.mark.timeout(5400)
def test_no_row_is_lost_or_doubled_by_kills(tmp_path):
    kills, chance = int(os.environ.get("KLAMM_TABLE_KILLS", 200)), random.Random(1)
    cluster = Cluster(tmp_path / "cluster", size=3).start()
    cluster.create_topic("events", 4, {"min.insync.replicas": 2})
    kinds = [(name, "append") for name in READERS] + [("Iceberg", "upsert"), ("Delta", "upsert")]
    settings = {"table_commit_interval_ms": 500, "table_snapshot_retention_ms": 5000}
    settings |= {"table_partition_by": "_kafka_partition"}
    sinks = [sink("events", tmp_path / f / m, f, table_mode=m, name=f"{f}-{m}", **settings) for f, m in kinds]
    sessions = {"consumer.session.timeout.ms": 6000, "consumer.heartbeat.interval.ms": 1000}
    worker = Worker(tmp_path / "worker", cluster, sinks, sessions).start()
    stops, sent, errors = threading.Event(), [], []

    def value(n):
        return None if n % 17 == 0 else f"bad {n}" if n % 101 == 0 else json.dumps({"id": n, "text": "x" * (n % 50)})

    def load():
        producer = Producer(cluster.client_settings() | {"enable.idempotence": True, "message.timeout.ms": 0})
        for n in itertools.takewhile(lambda _: not stops.is_set(), itertools.count()):
            producer.produce("events", value(n), f"k{n % 997}", on_delivery=lambda e, _: e and errors.append(e))
            sent.append(n)
            # Hudi and Delta's upserts write their file again in each commit, so more rows would only add CPU time.
            if n % 5 == 0:
                producer.poll(0)
                time.sleep(0.2)
        errors.extend(["unsent"] * producer.flush(300))

    def rows():
        status, body = worker.call("GET", f"/tables/{sinks[0]['name']}")
        return body["rows"] if status == 200 else 0

    thread = threading.Thread(target=load, daemon=True)
    thread.start()
    try:
        for _ in range(kills):
            before = rows()
            eventually("the table grows", lambda before=before: rows() > before, 300)
            time.sleep(chance.random())
            victim = worker if chance.random() < 0.6 else chance.choice(cluster.nodes)
            victim.kill()
            (worker if victim is worker else cluster).start()
    finally:
        stops.set()
        thread.join()
    assert not errors
    bad = [n for n in sent if (value(n) or "").startswith("bad")]
    good = sorted(set(sent) - set(bad))
    latest = sorted(n for n in {n % 997: n for n in good}.values() if value(n))
    locations = []
    for (_, mode), connector in zip(kinds, sinks, strict=True):
        count = len(good if mode == "append" else latest)
        state = wait_for(worker, connector, rows=count, badRecords=len(bad), lagSeconds=0, notices=[])
        locations.append(state["location"])
    assert worker.stop() == 0
    for (format, mode), location in zip(kinds, locations, strict=True):
        for read in READERS[format]:
            found = read(location)
            assert len({(row["_kafka_partition"], row["_kafka_offset"]) for row in found}) == len(found)
            ids = sorted(row["id"] for row in found if row["id"] is not None)
            assert ids == ([n for n in good if value(n)] if mode == "append" else latest), (format, mode)
            assert len(found) == len(good if mode == "append" else latest)
            assert sorted(int(row["value"].split()[1]) for row in read(location + "_errors")) == bad


def test_hudi_keeps_files_that_are_older_than_its_timeline(tmp_path, cluster):
    cluster.create_topic("events")
    connector = sink("events", tmp_path, "Hudi", table_partition_by="team", table_snapshot_retention_ms=0)
    worker = Worker(tmp_path / "worker", cluster, [connector]).start()
    producer = Producer(cluster.client_settings())
    for n in range(35):
        producer.produce("events", json.dumps({"id": n, "team": min(n, 1)}))
        producer.flush()
        location = wait_for(worker, connector, rows=n + 1, lagSeconds=0)["location"]
    assert worker.stop() == 0
    assert len(list(Path(local(location)).glob(".hoodie/*.commit"))) < 35
    assert columns(READERS["Hudi"][0](location), "id") == [(n,) for n in range(35)]


def spark(folder, settings, *statements):
    """Runs Spark with Iceberg and Delta."""
    jars = ["org.apache.iceberg:iceberg-spark-runtime-4.1_2.13:1.12.0", "io.delta:delta-spark_4.1_2.13:4.4.1"]
    jars = install.maven("spark-tables", *jars).glob("*.jar")
    jars = [str(jar) for jar in jars if jar.name.startswith(("iceberg-", "delta-", "unitycatalog-"))]
    extensions = "org.apache.iceberg.spark.extensions.IcebergSparkSessionExtensions"
    own = {"sql.extensions": f"{extensions},io.delta.sql.DeltaSparkSessionExtension"}
    own |= {"sql.catalog.spark_catalog": "org.apache.spark.sql.delta.catalog.DeltaCatalog"}
    own |= {"databricks.delta.snapshotPartitions": 1}
    return run_spark("spark", jars, folder, own | settings, statements)


def run_spark(packages, jars, folder, settings, statements):
    """Returns the rows of each statement."""
    own = {"sql.shuffle.partitions": 1, "ui.enabled": "false", "driver.host": "127.0.0.1"}
    program = "import json, sys, pyspark.sql\ns = pyspark.sql.SparkSession.builder.getOrCreate()\n"
    program += "print(json.dumps([s.sql(text).collect() for text in sys.argv[1:]], default=str))"
    options = "".join(f" --conf spark.{name}={value}" for name, value in (own | settings).items())
    options += f" --master local[1] --driver-class-path {':'.join(jars)} --driver-java-options '{JVM}' pyspark-shell"
    env = os.environ | install.spark_variables() | {"PYSPARK_SUBMIT_ARGS": options}
    command = [install.venv(packages) / "bin/python", "-c", program, *statements]
    result = subprocess.run(command, env=env, cwd=folder, capture_output=True, text=True)
    assert result.returncode == 0, result.stderr[-5000:]
    return json.loads(result.stdout.splitlines()[-1])


def test_spark_reads_and_maintains_tables(tmp_path, cluster):
    def produce(numbers, step):
        cluster.produce("users", [{"key": str(n), "value": json.dumps({"id": n, "step": step})} for n in numbers])

    cluster.create_topic("users", 1, {"cleanup.policy": "compact"})
    sinks = [sink("users", tmp_path / name, name, table_partition_by="bucket(2, id)") for name in ("Iceberg", "Delta")]
    sinks.append(sink("users", tmp_path / "vectors", "Delta", name="vectors", table_deletion_vectors=True))
    worker = Worker(tmp_path / "worker", cluster, sinks).start()
    for step in range(12):
        produce(range(10 * step, 10 * step + 12), step)
        iceberg, delta, vectors = (wait_for(worker, c, rows=10 * step + 12, lagSeconds=0)["location"] for c in sinks)
    catalogs = {f"sql.catalog.{name}": "org.apache.iceberg.spark.SparkCatalog" for name in ("lake", "files")}
    catalogs |= {"sql.catalog.lake.type": "rest", "sql.catalog.lake.uri": f"{worker.url}/iceberg"}
    catalogs |= {"sql.catalog.files.type": "hadoop", "sql.catalog.files.warehouse": tmp_path / "Iceberg"}
    answers = spark(
        tmp_path,
        catalogs,
        "SELECT count(*), sum(id) FROM lake.klamm.users",
        f"SELECT count(*), sum(id) FROM delta.`{local(delta)}`",
        "CALL files.system.rewrite_data_files(table => 'tables.users', options => map('rewrite-all', 'true'))",
        "CALL files.system.expire_snapshots('tables.users', TIMESTAMP '2999-01-01 00:00:00')",
        f"OPTIMIZE delta.`{local(delta)}`",
        f"SELECT count(*), sum(id) FROM delta.`{local(vectors)}`",
        f"DELETE FROM delta.`{local(vectors)}` WHERE id = 105",
    )
    assert answers[-2] == answers[0]
    assert answers[:2] == [[[122, sum(range(122))]]] * 2
    produce(range(100, 130), 99)
    assert "other applications" in wait_for(worker, sinks[0], rows=130)["notices"][0]
    assert "other applications" in wait_for(worker, sinks[1], rows=130)["notices"][0]
    wait_for(worker, sinks[2], rows=130)
    assert columns(READERS["Delta"][0](vectors), "id") == [(n,) for n in range(130)]
    for format, location in [("Iceberg", iceberg), ("Delta", delta)]:
        for read in READERS[format]:
            assert columns(read(location), "id", "step") == [(n, n // 10 if n < 100 else 99) for n in range(130)]


@pytest.mark.timeout(1200)
def test_spark_changes_busy_tables_during_a_pause(tmp_path, cluster):
    cluster.create_topic("users", 1, {"cleanup.policy": "compact"})
    settings = {"table_commit_interval_ms": 1000, "table_partition_by": "year(until)"}
    sinks = [sink("users", tmp_path / name, name, **settings) for name in ("Iceberg", "Delta")]
    worker = Worker(tmp_path / "worker", cluster, sinks).start()
    stops = threading.Event()
    latest = {}

    def produce(numbers, step):
        rows = [{"id": n, "step": step, "until": "9999-12-31T00:00:00Z"} for n in numbers]
        cluster.produce("users", [{"key": str(row["id"]), "value": json.dumps(row)} for row in rows])
        latest.update(dict.fromkeys(numbers, step))

    def load():
        for step in itertools.takewhile(lambda _: not stops.wait(1), itertools.count(1)):
            produce([50 + step % 50], step)

    produce(range(100), 0)
    iceberg, delta = (wait_for(worker, connector, rows=100)["location"] for connector in sinks)

    # These compactions also rewrite a table that the worker has just merged.
    everything = "table => 'tables.users', options => map('rewrite-all', 'true')"
    statements = []
    for table, compaction in [
        ("files.tables.users", f"CALL files.system.rewrite_data_files({everything})"),
        (f"delta.`{local(delta)}`", f"OPTIMIZE delta.`{local(delta)}` ZORDER BY (id)"),
    ]:
        statements += [
            f"ALTER TABLE {table} SET TBLPROPERTIES ('klamm.commits.paused-until' = '2999-01-01T00:00:00Z')",
            f"DELETE FROM {table} WHERE id = 42",
            compaction,
            f"ALTER TABLE {table} UNSET TBLPROPERTIES ('klamm.commits.paused-until')",
        ]
    catalog = {"sql.catalog.files": "org.apache.iceberg.spark.SparkCatalog", "sql.catalog.files.type": "hadoop"}

    thread = threading.Thread(target=load)
    thread.start()
    try:
        answers = spark(tmp_path, catalog | {"sql.catalog.files.warehouse": tmp_path / "Iceberg"}, *statements)
    finally:
        stops.set()
        thread.join()

    [[rewritten, *_]] = answers[2]
    assert rewritten > 0
    assert any("zOrderBy" in commit.read_text() for commit in Path(local(delta)).glob("_delta_log/*.json"))

    produce([0, 100], -1)
    del latest[42]
    for connector, location in zip(sinks, [iceberg, delta], strict=True):
        wait_for(worker, connector, rows=100, lagSeconds=0)
        for read in READERS[connector["table.format"]]:
            rows = read(location)
            assert columns(rows, "id", "step") == sorted(latest.items())
            assert {row["until"].year for row in rows} == {9999}


def test_spark_finds_each_hudi_partition(tmp_path, cluster):
    cities = ["Paris", "New York", "a@b.c", "R&D", "Zürich (1+1)", "a/b=50%{}"]
    cluster.create_topic("trips")
    cluster.produce("trips", [json.dumps({"id": n, "city": city}) for n, city in enumerate(cities)])
    connector = sink("trips", tmp_path, "Hudi", table_partition_by="city")
    worker = Worker(tmp_path / "worker", cluster, [connector]).start()
    location = wait_for(worker, connector, rows=len(cities))["location"]
    assert worker.stop() == 0

    # One partition gets the spelling of earlier versions.
    table = Path(local(location))
    (table / "city=New York").rename(table / "city=New%20York")
    for entry in table.glob(".hoodie/.klamm/*.json"):
        entry.write_text(entry.read_text().replace('"city=New York/"', "true"))
    worker.start()
    eventually("the partition moves", (table / "city=New York").exists)
    assert worker.stop() == 0

    jars = install.maven("hudi-bundle", "org.apache.hudi:hudi-spark3.5-bundle_2.12:1.0.2", transitive=False)
    statements = [f"CREATE TEMPORARY VIEW trips USING hudi OPTIONS (path '{table}')", "SELECT id, city FROM trips"]
    statements += [f"SELECT id FROM trips WHERE city = '{city}'" for city in cities]
    settings = {"serializer": "org.apache.spark.serializer.KryoSerializer"}
    _, whole, *filtered = run_spark("spark-hudi", map(str, jars.glob("*.jar")), tmp_path, settings, statements)

    assert filtered == [[[n]] for n in range(len(cities))]
    assert sorted(map(tuple, whole)) == list(enumerate(cities))
    assert columns(READERS["Hudi"][0](location), "id", "city") == list(enumerate(cities))


def test_a_table_in_the_reference_catalog(tmp_path, cluster):
    from pyiceberg.catalog.rest import RestCatalog

    jars = [f"org.apache.iceberg:iceberg-core:1.12.0{more}" for more in ("", ":jar:tests")]
    jars += [f"org.apache.hadoop:hadoop-client-{part}:3.4.3" for part in ("api", "runtime")]
    jars += ["org.xerial:sqlite-jdbc:3.55.0.0", "org.eclipse.jetty.ee10:jetty-ee10-servlet:12.0.25"]
    path, [port] = f"{install.maven('iceberg-catalog', *jars)}/*", ports(1)
    command = ["java", *JVM.split(), "-cp", path, Path(__file__).with_name("TableCatalog.java"), port, tmp_path]
    server = Process(command, tmp_path / "catalog.log").start()
    server.wait_for_port(port)
    cluster.create_topic("users", 1, {"cleanup.policy": "compact"})
    url = f"http://127.0.0.1:{port}"
    connector = sink("users", None, table_catalog_url=url, table_partition_by="team", table_snapshot_retention_ms=0)
    worker = Worker(tmp_path / "worker", cluster, [connector]).start()
    for step in range(12):
        rows = [{"id": n, "team": "a", "score": step / 2 if step > 5 else step} for n in (step, step + 1)]
        if step == 4:
            server.kill()
        cluster.produce("users", [{"key": str(row["id"]), "value": json.dumps(row)} for row in rows])
        if step == 4:
            eventually("the task reports it", lambda: "the catalog" in str(worker.tasks(connector["name"])))
            server.start().wait_for_port(port)
        wait_for(worker, connector, rows=step + 2, lagSeconds=0)
    cluster.produce("users", [{"key": "x", "value": "bad"}])
    wait_for(worker, connector, badRecords=1)
    assert worker.stop() == 0
    table = RestCatalog("reference", uri=url).load_table("klamm.users")
    wanted = [(n, min(n, 11) / 2 if n > 5 else n) for n in range(13)]
    assert columns(table.scan().to_arrow().to_pylist(), "id", "score") == wanted
    assert len(table.snapshots()) <= 4
