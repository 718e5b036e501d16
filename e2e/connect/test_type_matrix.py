"""Each column type of the JDBC source arrives in each sink: one row with values, and one with NULLs.

Where a sink has no type for a value, its status must name exactly that field.
"""

import base64
import json
import struct
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from urllib.request import ProxyHandler, build_opener

import fastavro
import pyarrow.parquet
import pytest
import table_readers
import test_bigquery_sink
import test_search_sink
from harness import Worker, eventually, http
from sink_helpers import committed, losses, trace
from test_jdbc import sink, source

google = test_bigquery_sink.google

EPOCH = datetime(1970, 1, 1)
MOMENT = datetime(2024, 2, 29, 1, 2, 3, 456_000)
CLOCK = time(12, 34, 56, 789_000)
WIDEST = Decimal("9" * 35 + "." + "9" * 30)
UUID = "00000000-0000-0000-0000-000000000001"

# By type: the value that arrives, and its SQL unless that is its text.
COMMON = {
    "smallint": [-(2**15)],
    "int": [-(2**31)],
    "bigint": [2**53 + 1],
    "decimal(5,2)": [Decimal("-1.10")],
    "decimal(38,10)": [Decimal("9" * 28 + ".123456789")],
    "decimal(65,30)": [WIDEST],
    "numeric(65,30)": [Decimal("123456789.5")],
    "float4": [16777215.0],
    "float8": [0.1 + 0.2],
    "char(3)": ["a b"],
    "varchar(9)": ["ä€😀"],
    "text": [""],
    "json": ["[1, 2]"],
    "date": [date(9999, 12, 31)],
    "time(3)": [CLOCK],
    "timestamp(3) null": [MOMENT],
    "time(6)": [CLOCK.replace(microsecond=789_001)],
    "timestamp(6) null": [MOMENT.replace(microsecond=456_999)],
}
POSTGRES = COMMON | {
    "boolean": [True],
    "numeric": [Decimal("-1234567890123.000000005")],
    "numeric(3,-2)": [Decimal(1200)],
    "numeric(2,4)": [Decimal("0.0012")],
    "money": [1234.5],
    "oid": [2**32 - 1],
    "bit(1)": [True, "'1'"],
    "bit(3)": [101],
    "bit(9)": [b"101010101", "'101010101'"],
    "varbit": ["10"],
    "bytea": [b"\0\xff", "'\\x00ff'"],
    "timetz": [CLOCK, "'14:34:56.789+02'"],
    "timestamptz": [MOMENT, "'2024-02-29 10:02:03.456+09'"],
    "interval": ["1 mon 2 days"],
    "uuid": [UUID],
    "jsonb": ['{"a": 1}'],
    "xml": ["<a/>"],
    "inet": ["10.0.0.1"],
    "int[]": ["{1,NULL}"],
    "int4range": ["[1,3)"],
}
MYSQL = COMMON | {
    "tinyint": [-128],
    "tinyint(1)": [1],
    "tinyint unsigned": [255],
    "smallint unsigned": [2**16 - 1],
    "mediumint": [-(2**23)],
    "mediumint unsigned": [2**24 - 1],
    "int unsigned": [2**32 - 1],
    "bigint unsigned": [2**64 - 1],
    "bit(1)": [1, "1"],
    "bit(12)": [4095, "4095"],
    "bit(64)": [2**64 - 1, "~0"],
    "time": [timedelta(hours=25), "'25:00:00'"],
    "year": [2155],
    "datetime(3)": [datetime(9999, 12, 31, 23, 59, 59, 999_000)],
    "enum('a','b')": ["b"],
    "set('a','b')": ["a,b"],
    "binary(2)": [b"\0\xff", "x'00ff'"],
    "blob": [b"\xff", "x'ff'"],
    "point": [struct.pack("<IBIdd", 0, 1, 1, 1, 2), "point(1, 2)"],
}
WITHOUT_DAYS = {"time": time(1)}
WITHOUT_MICROS = WITHOUT_DAYS | {"time(6)": CLOCK, "timestamp(6) null": MOMENT}
# Only a database or a table has a place for a time beyond one day.
ACCEPTED = {"klamm.accept.changed.values": "overflow"}
CONVERTERS = {"avro": "avro.Avro", "protobuf": "protobuf.Protobuf", "schema": "json.JsonSchema", "json": None}


class Pipeline:
    """A table with all types of a database, and a worker that has written it to the topic of its name."""

    def __init__(self, folder, cluster, database, topic, converter):
        self.cluster = cluster
        self.topic = topic
        is_mysql = "postgres" not in database.url
        self.types = MYSQL if is_mysql else POSTGRES

        columns = ", ".join(f"c{n} {kind}" for n, kind in enumerate(self.types))
        values = ", ".join(sql[0] if sql else f"'{value}'" for value, *sql in self.types.values())
        database.query(f"create table {topic} (id int primary key, {columns})" + " charset utf8mb4" * is_mysql)
        database.query(f"insert into {topic} values (1, {values}), (2{', null' * len(self.types)})")

        settings = {}
        if converter:
            settings["value.converter"] = f"io.confluent.connect.{converter}Converter"
            settings["value.converter.schema.registry.url"] = cluster.registry

        connector = source(database, table_whitelist=topic, incrementing_column_name="id")
        connector["connection.url"] += "?yearIsDateType=false" * is_mysql
        connector["bigint.unsigned.handling.mode"] = "precise"
        cluster.create_topic(topic)
        self.worker = Worker(folder, cluster, [connector], settings).start()
        self.wait("source", lambda: cluster.count(topic) == 2)

    def wait(self, name, condition):
        eventually(name, lambda: condition() or any(task["state"] == "FAILED" for task in self.worker.tasks(name)))
        assert condition(), trace(self.worker, name)

    def deliver(self, connector):
        self.start(connector)
        self.wait(connector["name"], lambda: committed(self.cluster, connector["name"]) == 2)

    def start(self, connector):
        name = connector["name"]
        settings = {key: str(value) for key, value in connector.items()} | {"topics": self.topic}
        status, body = self.worker.call("PUT", f"/connectors/{name}/config", settings)
        assert status == 201, body

    def differences(self, name, rows, read=lambda value, _: value, changed=None, is_reported=False):
        """`read` converts a value of a sink without types to the type of the expected one. `changed` has, by type,
        what the connector `name` stores instead."""
        full, empty = sorted(rows, key=lambda row: row["id"])
        changed = changed or {}
        fields = {f"c{n}" for n, kind in enumerate(self.types) if kind in changed and is_reported}
        eventually(f"{name} reports {fields}", lambda: self.reported(name) >= fields)

        wrong = [f"{name} reports {field}" for field in self.reported(name) - fields]
        for n, (kind, (expected, *_)) in enumerate(self.types.items()):
            expected = changed.get(kind, expected)
            value = full.get(f"c{n}")
            found = None if value is None else read(value, expected)
            if expected not in (found, without_zone(found)) or empty.get(f"c{n}") is not None:
                wrong.append(f"{name}: {kind} gives {value!r} and {empty.get(f'c{n}')!r}")
        return wrong

    def reported(self, name):
        return {misfit["field"].split(".")[-1] for misfit in losses(self.worker, name, "misfits")}


def without_zone(value):
    if isinstance(value, timedelta):
        return (EPOCH + value).time()
    if isinstance(value, datetime) and value.tzinfo:
        return value.astimezone(UTC).replace(tzinfo=None)
    return value


def from_json(value, expected, day=1):
    match expected:
        case datetime():
            return EPOCH + timedelta(milliseconds=value)
        case date():
            return EPOCH.date() + timedelta(days=value // day)
        case time() | timedelta():
            return timedelta(milliseconds=value)
        case bytes():
            return base64.b64decode(value)
        case float():
            return float(value)
    return value


def from_bigquery(text, expected):
    match expected:
        case bool():
            return text == "true"
        case datetime():
            return EPOCH + timedelta(microseconds=int(text))
        case date() | time():
            return type(expected).fromisoformat(text)
        case int() | Decimal():
            assert len(text.partition(".")[2]) <= 38
            return Decimal(text.replace("true", "1"))
    return from_json(text, expected)


def from_table(value, expected):
    """Delta and Hudi have no type for a time of day, and no format has one for 39 digits or 25 hours."""
    if isinstance(value, str) and isinstance(expected, Decimal):
        return Decimal(value)
    if isinstance(value, str) and isinstance(expected, timedelta):
        hours, minutes, seconds = map(float, value.split(":"))
        return timedelta(hours=hours, minutes=minutes, seconds=seconds)
    return from_json(value, expected) if isinstance(expected, time | timedelta) and isinstance(value, int) else value


def cases(quick=None):
    pairs = [(server, name) for server in ("postgres", "mysql") for name in CONVERTERS] + [("mariadb", "avro")]
    marked = [pytest.param(*pair, marks=[] if pair == quick else pytest.mark.long) for pair in pairs]
    return pytest.mark.parametrize(("server", "converter"), marked)


@pytest.fixture
def pipeline(tmp_path, cluster, server, converter, request):
    topic = f"{request.function.__name__}_{server}_{converter}"
    return Pipeline(tmp_path, cluster, request.getfixturevalue(server), topic, CONVERTERS[converter])


def refuse_time_and_make_it_an_interval(pipeline, postgres):
    """Protobuf has no place for the parameter that tells MySQL's TIME from a time of day."""
    pipeline.start(sink(postgres, "refused", table_name_format="${topic}_copy"))
    eventually("the time is refused", lambda: 'out of range: "25:00:00' in trace(pipeline.worker, "refused"))
    postgres.query(f"alter table {pipeline.topic}_copy alter c{list(MYSQL).index('time')} type interval")


@cases()
def test_databases(pipeline, server, converter, postgres, mysql, mariadb):
    if (server, converter) == ("mysql", "protobuf"):
        refuse_time_and_make_it_an_interval(pipeline, postgres)

    names = ["id", *(f"c{n}" for n in range(len(pipeline.types)))]
    wrong = []
    for name, database in {"postgres": postgres, "mysql": mysql, "mariadb": mariadb}.items():
        pipeline.deliver(sink(database, name, table_name_format="${topic}_copy"))

        # MySQL prints only six digits of a FLOAT.
        cells = ["id", *(f"c{n}" + " + 0e0" * (kind == "float4") for n, kind in enumerate(pipeline.types))]
        rows = database.query(f"select {', '.join(cells)} from {pipeline.topic}_copy")
        wrong += pipeline.differences(name, [dict(zip(names, row, strict=True)) for row in rows])
    assert not wrong, "\n".join(wrong)


@cases(quick=("postgres", "avro"))
def test_lakehouse(tmp_path, cluster, pipeline):
    wrong = []
    for name, readers in table_readers.READERS.items():
        (tmp_path / name).mkdir()
        connector = table_readers.sink(pipeline.topic, tmp_path / name, name, schema_registry_url=cluster.registry)
        pipeline.deliver(connector)

        location = table_readers.wait_for(pipeline.worker, connector, rows=2)["location"]
        rows = readers[-1](location)

        changed = {} if name == "Iceberg" else {"time(6)": CLOCK}
        wrong += pipeline.differences(connector["name"], rows, from_table, changed)
        [rest] = [row["_kafka_rest"] for row in rows if row["id"] == 1]
        assert str(WIDEST) in rest and ("12:34:56.789001" in rest) == (name != "Iceberg")
    assert not wrong, "\n".join(wrong)


@pytest.mark.parametrize("format", ["Iceberg", pytest.param("Delta", marks=pytest.mark.long)])
def test_lakehouse_keeps_microseconds(tmp_path, cluster, postgres, format):
    topic = format.lower()
    moment = EPOCH - timedelta(microseconds=1)
    postgres.query(f"create table {topic} (id serial, at timestamp); insert into {topic} values (1, '{moment}')")
    cluster.create_topic(topic)

    connector = table_readers.sink(topic, tmp_path, format)
    worker = Worker(tmp_path, cluster, [source(postgres, table_whitelist=topic), connector]).start()
    [row] = table_readers.READERS[format][-1](table_readers.wait_for(worker, connector, rows=1)["location"])
    assert without_zone(row["at"]) == moment


@cases(quick=("postgres", "avro"))
def test_bucket(tmp_path, pipeline):
    def write(name):
        own = {"name": name, "connector.class": "klamm.BucketSink", "bucket.url": tmp_path / name, "flush.size": 2}
        pipeline.deliver(own | ACCEPTED | {"format.class": f"{name}Format", "json.decimal.format": "NUMERIC"})
        [file] = tmp_path.glob(f"{name}/topics/{pipeline.topic}/*/*")
        return file.open("rb")

    with write("Parquet") as file:
        wrong = pipeline.differences("Parquet", pyarrow.parquet.read_table(file).to_pylist(), changed=WITHOUT_DAYS)
    with write("Avro") as file:
        wrong += pipeline.differences("Avro", fastavro.reader(file), changed=WITHOUT_MICROS)
    with write("Json") as file:
        rows = [json.loads(line, parse_float=Decimal) for line in file]
        wrong += pipeline.differences("Json", rows, from_json, WITHOUT_MICROS)
    assert not wrong, "\n".join(wrong)


def test_parquet_has_wide_decimals_only_where_needed_or_wanted(tmp_path, cluster, postgres):
    numbers = [Decimal("1.5"), Decimal(2), Decimal(3), Decimal("0." + "3" * 20)]
    postgres.query("create table wide (id serial, n numeric)")
    postgres.query("insert into wide (n) values " + ", ".join(f"({number})" for number in numbers))
    cluster.create_topic("wide")

    common = {"connector.class": "klamm.BucketSink", "topics": "wide", "format.class": "ParquetFormat", "flush.size": 2}
    choices = {"default": {}} | {name: {"klamm.parquet.wide.decimals": name} for name in ("true", "false")}
    sinks = [common | {"name": name, "bucket.url": tmp_path / name} | own for name, own in choices.items()]
    worker = Worker(tmp_path, cluster, [source(postgres, table_whitelist="wide"), *sinks]).start()

    for name, digits in {"default": [38, 76], "true": [76, 76]}.items():
        eventually(name, lambda name=name: committed(cluster, name) == 4)
        columns = [pyarrow.parquet.read_table(file)["n"] for file in sorted(tmp_path.glob(f"{name}/topics/wide/*/*"))]
        assert [column.type.precision for column in columns] == digits
        assert [number for column in columns for number in column.to_pylist()] == numbers

    eventually("mixed types are reported", lambda: losses(worker, "default", "notices"))
    eventually("the number is refused", lambda: "spec=n:string" in trace(worker, "false"))
    assert not losses(worker, "true", "notices")
    assert "::text" in trace(worker, "false")

    worker.kill()
    worker.start()
    eventually("the notice outlasts its task", lambda: "76 digits" in trace(worker, "default"))


@pytest.mark.long
def test_search_has_microseconds_in_date_nanos(tmp_path, cluster, postgres, opensearch):
    postgres.query("create table fine (id serial, exact timestamp, cut timestamp)")
    postgres.query("insert into fine values (1" + ", '2024-02-29 01:02:03.456789'" * 2 + ")")
    cluster.create_topic("fine")
    http("PUT", f"{opensearch.url}/fine", {"mappings": {"properties": {"exact": {"type": "date_nanos"}}}})

    own = {"name": "sink", "key.ignore": True}
    connectors = [source(postgres, table_whitelist="fine"), test_search_sink.sink(opensearch.url, "fine", own)]
    worker = Worker(tmp_path, cluster, connectors).start()
    eventually("the record is committed", lambda: committed(cluster, "sink") == 1)

    assert http("GET", f"{opensearch.url}/fine/_source/fine%2B0%2B0")[1]["exact"] == "2024-02-29T01:02:03.456789Z"
    assert not trace(worker, "sink")


@cases()
def test_search(pipeline, opensearch):
    own = {"name": "sink", "key.ignore": True} | ACCEPTED
    pipeline.deliver(test_search_sink.sink(opensearch.url, pipeline.topic, own))

    rows = []
    for offset in range(2):
        url = f"{opensearch.url}/{pipeline.topic}/_source/{pipeline.topic}%2B0%2B{offset}"
        with build_opener(ProxyHandler({})).open(url) as answer:
            rows.append(json.load(answer, parse_float=Decimal))
    wrong = pipeline.differences("sink", rows, lambda *pair: from_json(*pair, day=86_400_000), WITHOUT_MICROS)
    assert not wrong, "\n".join(wrong)


@cases()
def test_bigquery(tmp_path, pipeline, bigquery, google):
    def create(request, forward):
        """The emulator cannot create a BIGNUMERIC, so it stores the text that BigQuery would get."""
        forward(request.body.replace(b"BIGNUMERIC", b"STRING"))
        return 200, request.body

    google.changes.append(create)
    pipeline.deliver(test_bigquery_sink.sink(tmp_path, google, bigquery.grpc, pipeline.topic, ACCEPTED))

    cells = {"id": "id"}
    for n, (value, *_) in enumerate(pipeline.types.values()):
        cells[f"c{n}"] = f"unix_micros(c{n})" if isinstance(value, datetime) else f"c{n}"
    rows = bigquery.query("shop", f"select {', '.join(cells.values())} from lake.{pipeline.topic}")
    rows = [dict(zip(cells, row, strict=True)) for row in rows]
    wrong = pipeline.differences("sink", rows, from_bigquery, WITHOUT_DAYS)
    assert not wrong, "\n".join(wrong)
