"""The sink for buckets against SeaweedFS and a folder. PyArrow, DuckDB and fastavro read what it writes."""

import datetime
import decimal
import gzip
import io
import itertools
import json
import signal
import threading
from types import SimpleNamespace

import duckdb
import fastavro
import pyarrow.parquet
import pytest
from debezium.events import typed_record
from harness import Worker, eventually
from harness.prometheus import expect_alerts
from sink_helpers import (
    DEAD_LETTERS,
    PLAIN_JSON,
    SHORT_SESSIONS,
    Proxy,
    avro,
    avro_values,
    check,
    committed,
    follow_guide,
    trace,
)


def s3(seaweed, bucket, more):
    own = {"name": bucket, "connector.class": "io.confluent.connect.s3.S3SinkConnector", "topics": "events"}
    own |= {"s3.bucket.name": bucket, "store.url": seaweed.endpoint, "s3.region": "us-east-1", "flush.size": 3}
    own |= {"aws.access.key.id": "test", "aws.secret.access.key": "dummy-secret", "s3.part.size": 5242880}
    own |= {"storage.class": "io.confluent.connect.s3.storage.S3Storage"}
    return own | {"format.class": "io.confluent.connect.s3.format.json.JsonFormat"} | more


def objects(seaweed, bucket):
    client, keys = seaweed.client(), seaweed.keys(bucket, "topics/events/")
    return {key: client.get_object(Bucket=bucket, Key=key)["Body"].read() for key in keys}


def numbers(seaweed, bucket):
    return sorted(json.loads(line)["n"] for body in objects(seaweed, bucket).values() for line in body.splitlines())


def events(numbers):
    return [{"value": json.dumps({"n": n, "kind": "abc"[n % 3]}), "partition": n % 2} for n in numbers]


FIELDS = [
    {"name": "id", "type": "long"},
    {"name": "name", "type": ["null", "string"], "default": None},
    {"name": "price", "type": {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}},
    {"name": "at", "type": {"type": "long", "logicalType": "timestamp-millis"}},
    {"name": "day", "type": {"type": "int", "logicalType": "date"}},
    {"name": "tags", "type": {"type": "array", "items": "string"}},
    {
        "name": "place",
        "type": ["null", {"type": "record", "name": "Place", "fields": [{"name": "x", "type": "double"}]}],
    },
]
ROWS = [
    {"id": n, "name": [None, "Zoë\n", "x" * 300_000][n], "price": decimal.Decimal("-12.50") * n, "tags": ["a"] * n}
    | {"at": datetime.datetime(2026, 1, 2, 3, 4, n, 6000, datetime.UTC), "day": datetime.date(1969, 12, 29 + n)}
    | {"place": {"x": 0.5} if n else None}
    for n in range(3)
]


def write_folder(folder, cluster, records, settings):
    """Returns the objects in the order of their offsets."""
    cluster.create_topic("events")
    cluster.produce("events", records)
    own = {"name": "lake", "connector.class": "klamm.BucketSink", "topics": "events", "bucket.url": folder / "lake"}
    Worker(folder, cluster, [own | {"format.class": "JsonFormat", "flush.size": 1} | settings]).start()
    eventually("all is committed", lambda: committed(cluster, "lake") == len(records))
    return sorted(folder.glob("lake/topics/events/*/events+*"), key=lambda path: path.name)


def test_folders_have_the_time_that_a_field_means(tmp_path, cluster):
    cases = [
        (("time.MicroTimestamp", "int64", 1700000000123456), "2023-11-15T06"),
        (("time.NanoTimestamp", "int64", -1), "1970-01-01T07"),
        (("time.Date", "int32", 2932896), "9999-12-31T08"),
        (("plain", "string", "9999-12-31T00:00:00Z"), "9999-12-31T08"),
        (("plain", "string", "1700000000123"), "2023-11-15T06"),
    ]
    own = {"partitioner.class": "TimeBasedPartitioner", "partition.duration.ms": 3600000, "timezone": "+08:00"}
    own |= {"path.format": "YYYY-MM-dd'T'HH", "timestamp.extractor": "RecordField", "timestamp.field": "at"}
    found = write_folder(tmp_path, cluster, [typed_record({"at": column}) for column, _ in cases], own)
    assert [path.parent.name for path in found] == [name for _, name in cases]


def test_another_unit_begins_another_object(tmp_path, cluster):
    micros = typed_record({"at": ("time.MicroTimestamp", "int64", 1)}, version=2)
    millis = typed_record({"at": ("time.Timestamp", "int64", 1)}, version=1)
    own = {"schema.compatibility": "BACKWARD", "flush.size": 3}
    found = write_folder(tmp_path, cluster, [micros, millis, millis, millis], own)
    assert [len(path.read_text().splitlines()) for path in found] == [1, 3]


@pytest.mark.parametrize("is_usual", [True, False])
def test_avro_keeps_enums_and_metadata_by_default(tmp_path, cluster, is_usual):
    fields = [{"name": "side", "type": {"type": "enum", "name": "Side", "symbols": ["SELL", "BUY"]}}]
    own = avro(cluster) | {"format.class": "AvroFormat"}
    own |= {} if is_usual else {"enhanced.avro.schema.support": False, "connect.meta.data": False}
    [path] = write_folder(tmp_path, cluster, avro_values(cluster, "events", fields, [{"side": "BUY"}]), own)

    reader = fastavro.reader(io.BytesIO(path.read_bytes()))
    assert list(reader) == [{"side": "BUY"}]
    assert [text in reader.metadata["avro.schema"] for text in ('["SELL","BUY"]', "connect.name")] == [is_usual] * 2


def test_avro_keeps_the_branch_of_a_union(tmp_path, cluster):
    branches = [{"type": "record", "name": name, "fields": [{"name": "n", "type": "int"}]} for name in ("a.B", "a.C")]
    row = {"change": ("a.C", {"n": 1})}
    values = avro_values(cluster, "events", [{"name": "change", "type": branches}], [row])
    [path] = write_folder(tmp_path, cluster, values, avro(cluster) | {"format.class": "AvroFormat"})
    assert list(fastavro.reader(io.BytesIO(path.read_bytes()), return_record_name=True)) == [row]


def test_others_read_each_format(tmp_path, cluster, seaweed):
    cluster.create_topic("events")
    values = avro_values(cluster, "events", FIELDS, ROWS)
    cluster.produce("events", [{"value": value, "key": "k", "headers": {"h": "v"}} for value in values])
    formats = {
        "avro": {"format.class": "io.confluent.connect.s3.format.avro.AvroFormat", "avro.codec": "deflate"},
        "parquet": {"format.class": "io.confluent.connect.s3.format.parquet.ParquetFormat"},
        "json": {"s3.compression.type": "gzip", "store.kafka.keys": True, "store.kafka.headers": True},
        "bytes": {"format.class": "io.confluent.connect.s3.format.bytearray.ByteArrayFormat"},
    }
    connectors = [s3(seaweed, name, avro(cluster) | more) for name, more in formats.items()]
    connectors[-1]["value.converter"] = "org.apache.kafka.connect.converters.ByteArrayConverter"
    del connectors[-1]["value.converter.schema.registry.url"]
    for name in formats:
        seaweed.create_bucket(name)
    worker = Worker(tmp_path, cluster, connectors).start()
    worker.wait_until("all is committed", lambda: all(committed(cluster, name) == 3 for name in formats), 120)

    def read(bucket, extension):
        return objects(seaweed, bucket)[f"topics/events/partition=0/events+0+0000000000{extension}"]

    assert list(fastavro.reader(io.BytesIO(read("avro", ".avro")))) == ROWS
    assert pyarrow.parquet.read_table(io.BytesIO(read("parquet", ".snappy.parquet"))).to_pylist() == ROWS
    lines = gzip.decompress(read("json", ".json.gz")).splitlines()
    assert [json.loads(line)["name"] for line in lines] == [row["name"] for row in ROWS]
    assert list(fastavro.reader(io.BytesIO(read("json", ".keys.avro")))) == ["k"] * 3
    assert list(fastavro.reader(io.BytesIO(read("json", ".headers.avro")))) == [[{"key": "h", "value": "v"}]] * 3
    assert read("bytes", ".bin") == b"".join(value + b"\n" for value in values)


def test_values_stay_below_the_folder(tmp_path, cluster):
    kinds = ["plain", "../../../out", "a/b=c%2F", "grüße und mehr"]
    bad = [json.dumps({"other": 1}), json.dumps({"kind": "x" * 300})]
    cluster.create_topic("events")
    cluster.produce("events", [*bad, *(json.dumps({"kind": kind}) for kind in kinds), {"key": "gone"}])
    own = {"name": "folder", "connector.class": "klamm.BucketSink", "bucket.url": tmp_path / "lake", "topics": "events"}
    own |= {"format.class": "JsonFormat", "flush.size": 1000, "rotate.schedule.interval.ms": 200}
    own |= {"partitioner.class": "FieldPartitioner", "partition.field.name": "kind"}
    own |= {"behavior.on.null.values": "write", "store.kafka.keys": True, "keys.format.class": "JsonFormat"}
    Worker(tmp_path, cluster, [own | PLAIN_JSON | DEAD_LETTERS]).start()
    eventually("all is committed", lambda: committed(cluster, "folder") == 7)
    topic = tmp_path / "lake/topics/events"
    assert {path.parent.parent for path in tmp_path.rglob("events+*.json")} == {topic}
    found = duckdb.sql(f"select kind from read_json('{topic}/kind=*/*[0-9].json', hive_partitioning = true)").fetchall()
    assert sorted(found) == sorted((kind,) for kind in kinds)
    assert (topic / "tombstone/events+0+0000000006.keys.json").read_text() == '"gone"\n'
    assert [record.value().decode() for record in cluster.consume("dead")] == bad


BY_CLOCK = {"flush.size": 40, "rotate.schedule.interval.ms": 300, "partitioner.class": "TimeBasedPartitioner"}
BY_CLOCK |= {"partition.duration.ms": 1000, "path.format": "'second'=ss", "tasks.max": 2}
BY_FIELD = BY_CLOCK | {"partitioner.class": "FieldPartitioner", "partition.field.name": "kind"}


@pytest.mark.parametrize(
    ("bucket", "settings", "kills"),
    [("by-field", BY_FIELD, 2), pytest.param("by-clock", BY_CLOCK, 10, marks=pytest.mark.long)],
)
def test_kills_throttling_and_lost_answers_double_nothing(tmp_path, cluster, seaweed, bucket, settings, kills):
    count, kill_now = itertools.count(), threading.Event()

    def decide(request, forward):
        turn = next(count) % 13 if request.command == "PUT" else None
        if turn == 3:
            return 503, b"<Error><Code>SlowDown</Code></Error>"
        answer = forward()
        if request.command == "PUT" and request.path.endswith(".json") and kill_now.is_set():
            kill_now.clear()
            worker.kill()
        return None if turn == 8 else answer

    seaweed.create_bucket(bucket)
    cluster.create_topic("events", 2)
    with Proxy(seaweed.endpoint, decide) as proxy:
        connector = s3(seaweed, bucket, PLAIN_JSON | settings | {"store.url": proxy.url})
        worker = Worker(tmp_path, cluster, [connector], SHORT_SESSIONS)
        for kill in range(kills):
            worker.start()
            kill_now.set()
            cluster.produce("events", events(range(kill * 150, kill * 150 + 150)))
            eventually("the worker is killed between two objects", lambda: not worker.is_running())
        worker.start()
        eventually("all is committed", lambda: committed(cluster, bucket) == kills * 150)
    assert next(count) > 13
    assert numbers(seaweed, bucket) == list(range(kills * 150))


@pytest.mark.long
def test_a_frozen_worker_that_returns_doubles_nothing(tmp_path, cluster, seaweed):
    """Two workers share the connector's group. One stands still between a plan and its objects."""
    freeze = threading.Event()

    def decide(request, forward):
        answer = forward()
        if request.command == "PUT" and request.path.endswith(".plan") and freeze.is_set():
            freeze.clear()
            first.signal(signal.SIGSTOP)
        return answer

    seaweed.create_bucket("frozen")
    cluster.create_topic("events", 2)
    with Proxy(seaweed.endpoint, decide) as proxy:
        connector = s3(seaweed, "frozen", PLAIN_JSON | BY_CLOCK)
        first = Worker(tmp_path / "1", cluster, [connector | {"store.url": proxy.url}], SHORT_SESSIONS).start()
        freeze.set()
        cluster.produce("events", events(range(150)))
        eventually("the first worker is frozen", lambda: not freeze.is_set())
        Worker(tmp_path / "2", cluster, [connector | {"flush.size": 7}], SHORT_SESSIONS).start()
        cluster.produce("events", events(range(150, 300)))
        eventually("the second has taken over", lambda: committed(cluster, "frozen") == 300)
        joins = first.output().count("the task has its partitions")
        first.signal(signal.SIGCONT)
        eventually("the first has joined again", lambda: first.output().count("the task has its partitions") > joins)
        cluster.produce("events", events(range(300, 450)))
        eventually("all is committed", lambda: committed(cluster, "frozen") == 450)
    assert numbers(seaweed, "frozen") == list(range(450))


@pytest.mark.long
def test_memory_does_not_follow_the_flush_size(tmp_path, cluster):
    cluster.create_topic("events", 4)
    cluster.produce("events", ({"value": b"x" * 100_000, "partition": n % 4} for n in range(3000)))
    own = {"name": "large", "connector.class": "klamm.BucketSink", "bucket.url": tmp_path / "lake", "topics": "events"}
    own |= {"format.class": "ByteArrayFormat", "flush.size": 1_000_000, "klamm.buffer.bytes": 8_000_000}
    own["value.converter"] = "org.apache.kafka.connect.converters.ByteArrayConverter"
    worker = Worker(tmp_path, cluster, [own]).start()
    eventually("all but one buffer is committed", lambda: committed(cluster, "large") >= 2920)
    print(f"{worker.resident_mib('VmHWM'):.0f} MiB")
    assert worker.resident_mib("VmHWM") < 200


def test_an_outage_is_shown_and_loses_nothing(tmp_path, cluster, seaweed):
    is_up = threading.Event()
    is_up.set()
    seaweed.create_bucket("outage")
    cluster.create_topic("events", 2)
    cluster.produce("events", events(range(6)))
    with Proxy(seaweed.endpoint, lambda _, forward: forward() if is_up.is_set() else None) as proxy:
        worker = Worker(tmp_path, cluster, [s3(seaweed, "outage", PLAIN_JSON | {"store.url": proxy.url})]).start()
        eventually("the first objects are committed", lambda: committed(cluster, "outage") == 6)
        is_up.clear()
        cluster.produce("events", events(range(6, 18)))
        eventually("the status has the cause", lambda: "s3://outage" in trace(worker, "outage"))
        expect_alerts([worker.url], "KlammConnectorFailing")
        assert committed(cluster, "outage") == 6
        is_up.set()
        eventually("all is committed", lambda: committed(cluster, "outage") == 18)
    assert numbers(seaweed, "outage") == list(range(18))


def test_a_role_outlasts_errors_of_sts_and_writes_with_encryption(tmp_path, cluster):
    refusals = [(400, "Throttling", "Rate exceeded"), (403, "AccessDenied", "Not authorized")]
    refusal = []
    puts = []

    def answer(request, _):
        if request.command == "PUT":
            puts.append(request.headers)
            return 200, b"", {"ETag": "1"}
        if not request.path.startswith("/sts"):
            return (200, b"<ListBucketResult/>") if "list-type" in request.path else (404, b"")
        for status, code, message in refusal:
            return status, f"<Error><Code>{code}</Code><Message>{message}</Message></Error>".encode()

        # The credentials have expired, so each request needs new ones.
        body = "<AccessKeyId>ROLE</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken>"
        body = f"<Credentials>{body}<Expiration>2020-01-01T00:00:00Z</Expiration></Credentials>"
        return 200, f"<R><AssumeRoleWithWebIdentityResult>{body}</AssumeRoleWithWebIdentityResult></R>".encode()

    cluster.create_topic("events")
    (tmp_path / "token").write_text("token")
    with Proxy("", answer) as mock:
        env = {"AWS_ROLE_ARN": "role", "AWS_WEB_IDENTITY_TOKEN_FILE": str(tmp_path / "token")}
        env |= {"AWS_ENDPOINT_URL_STS": f"{mock.url}/sts", "AWS_METADATA_ENDPOINT": mock.url}
        own = {"aws.access.key.id": "", "aws.secret.access.key": "", "s3.ssea.name": "aws:kms"}
        own["s3.sse.kms.key.id"] = "alias/lake"
        own["s3.credentials.provider.class"] = "com.amazonaws.auth.WebIdentityTokenCredentialsProvider"
        connector = s3(SimpleNamespace(endpoint=mock.url), "role", PLAIN_JSON | own)
        worker = Worker(tmp_path, cluster, [connector], env=env).start()

        for one in refusals:
            refusal.append(one)
            cluster.produce("events", ["{}"] * 3)
            eventually("STS is named", lambda: "STS" in (text := trace(worker, "role")) and refusal[0][2] in text)
            refusal.clear()
            eventually("the sink goes on", lambda: committed(cluster, "role") == cluster.count("events"))

    assert {put["x-amz-server-side-encryption-aws-kms-key-id"] for put in puts} == {"alias/lake"}
    assert all("Credential=ROLE/" in put["Authorization"] for put in puts)


def test_the_check_explains_keys_and_buckets(tmp_path, cluster, seaweed):
    seaweed.create_bucket("exists")
    assert check(tmp_path, cluster, s3(seaweed, "exists", {})) == (0, "")
    for bucket, more, expected in [
        ("absent", {}, "does not exist"),
        ("exists", {"aws.secret.access.key": "wrong-secret"}, "key"),
        ("exists", {"topics.dir": "../x"}, "topics.dir"),
    ]:
        code, report = check(tmp_path, cluster, s3(seaweed, bucket, more))
        assert code == 2 and expected in report and "wrong-secret" not in report, report
    for name, value in [("s3.sse.kms.key.id", "k"), ("partitioner.class", "com.acme.DailyPartitioner")]:
        code, report = check(tmp_path, cluster, s3(seaweed, "exists", {name: value}))
        assert code == 3 and f"{name}: needs Kafka's Java worker" in report, report


def test_the_guide_works(tmp_path, cluster, seaweed):
    seaweed.create_bucket("acme-lake")
    cluster.create_topic("orders")
    cluster.produce("orders", ['{"n":1}'])
    follow_guide(tmp_path, cluster, ["native-worker", "sink-bucket"], {"ms=60000": "ms=1000"}, seaweed.variables)
    key = "topics/orders/partition=0/orders+0+0000000000.json"
    eventually("the object exists", lambda: key in seaweed.keys("acme-lake"))
    assert seaweed.client().get_object(Bucket="acme-lake", Key=key)["Body"].read() == b'{"n":1}\n'
