"""Plain JSON takes the types of an existing table's columns. A value arrives exactly, or is refused with its column."""

import datetime
import itertools
import json

import pytest
from harness import Worker, eventually
from jdbc.link import Link
from sink_helpers import DEAD_LETTERS, PLAIN_JSON, avro, avro_values, committed, trace
from test_jdbc import sink, wait_for_rows

SERVERS = ["postgres", "mariadb", pytest.param("mysql", marks=pytest.mark.long)]
JSON_KEYS = {"key.converter": PLAIN_JSON["value.converter"], "key.converter.schemas.enable": False}
BIG = "123456789012345678901234567890"
DIGITS = "cannot hold all digits"

# By the type of a column: JSON, and the text of the stored value. A refused value has `!` and a part of the cause.
COMMON = {
    "bigint": [
        ("9007199254740993", "9007199254740993"),
        ('"-9223372036854775808"', "-9223372036854775808"),
        ("1e3", "1000"),
        ("2.0", "2"),
        ("null", None),
        ("1.5", f"!{DIGITS}"),
        ("9223372036854775808", "!range"),
        ('"abc"', "!does not fit"),
        ("true", "!a boolean does not fit"),
        ("[1]", "!an array does not fit"),
    ],
    "decimal(50, 20)": [(BIG, f"{BIG}.{'0' * 20}"), ("0.12345678901234567891", "0.12345678901234567891")],
    "decimal(4, 2)": [("12.5", "12.50"), ('"0.10"', "0.10"), ("1.005", f"!{DIGITS}"), ("100", "!")],
    "double precision": [("0.1", "0.1"), ("9007199254740993", f"!{DIGITS}"), ("1e999", "!does not fit")],
    "float4": [("0.1", "0.1"), ("16777217", f"!{DIGITS}")],
    "varchar(5)": [
        (r'"😀\\\"\u0027"', "😀\\\"'"),
        ("12", "12"),
        ('"abcdef"', "!too long"),
        ('"abcde "', "!too long"),
        ("1.10", "!does not fit"),
    ],
    "date": [
        ('"2024-02-29"', "2024-02-29"),
        ('"2024-02-29T10:00:00"', f"!{DIGITS}"),
        ('"01/02/03"', "!ISO 8601"),
        ('"2023-02-29"', "!ISO 8601"),
        ("19782", "!has no unit"),
    ],
    "time(3)": [('"12:30:01.125"', "12:30:01.125"), ('"12:30:01.1234"', f"!{DIGITS}"), ('"12:30:00+02"', "!offset")],
}
INSTANTS = [
    ('"2024-03-01T00:30:00.123456+02:00"', "2024-02-29 22:30:00.123456"),
    ('"2024-03-01 00:30:00.000001"', "2024-03-01 00:30:00.000001"),
    ('"2024-03-01T00:30:00.123456789Z"', f"!{DIGITS}"),
    ('"now"', "!ISO 8601"),
    ("1709253000000", "!has no unit"),
]
NESTED = f'{{"b":[1.5,null,true,{BIG}],"a":{{"é":"\\""}}}}'
DOCUMENTS = [(NESTED, NESTED), ('"12"', '"12"'), ("false", "false")]
OWN = {
    "postgres": {
        "timestamp": INSTANTS,
        "timestamptz": [(value, text if text[0] == "!" else f"{text}+00") for value, text in INSTANTS],
        "timetz": [('"12:30:00.5-03:30"', "12:30:00.5-03:30"), ('"12:30:00"', "!no offset")],
        "json": DOCUMENTS,
        "jsonb": [(f'{{"n":{BIG}.5}}', f'{{"n": {BIG}.5}}')],
        "boolean": [("true", "t"), ('"yes"', "!does not fit"), ("2", "!does not fit")],
        "bytea": [('"AP8="', "\\x00ff"), ('"no!"', "!Base64")],
        "uuid": [(f'"{"0" * 32}"', "00000000-0000-0000-0000-000000000000"), ('"x"', "!invalid input syntax")],
        "text[]": [(r'["a\"b",null,"NULL"]', r'{"a\"b",NULL,"NULL"}'), ('"a"', "!does not fit")],
        "numeric(3, 1)[]": [("[[1.5],[2]]", "{{1.5},{2.0}}"), ("[1.25]", f"!{DIGITS}")],
        "interval": [('"P1M2DT3H"', "1 mon 2 days 03:00:00"), ("5", "!does not fit")],
    },
    "mariadb": {"json": DOCUMENTS},
    "mysql": {"json": [('{"a":[18446744073709551615]}', '{"a": [18446744073709551615]}'), (NESTED, f"!{DIGITS}")]},
}
OF_MYSQL = {
    "datetime(6)": INSTANTS,
    "timestamp(6) null": INSTANTS,
    "bigint unsigned": [("18446744073709551615", "18446744073709551615"), ("-1", "!range")],
    "boolean": [("true", "1")],
    "enum('a', '5')": [('"5"', "5"), ('"1"', "!no member")],
    "year": [("2024", "2024"), ("24", "!does not fit")],
    "varbinary(4)": [('"YWI="', b"ab")],
}


def letters(cluster):
    return {one.value().decode(): dict(one.headers()) for one in cluster.consume("dead")}


@pytest.mark.parametrize("server", SERVERS)
def test_a_value_arrives_exactly_or_is_refused_with_its_column(tmp_path, cluster, server, request):
    database = request.getfixturevalue(server)
    types = COMMON | OWN[server] | ({} if server == "postgres" else OF_MYSQL)
    columns = ", ".join(f"c{n} {kind}" for n, kind in enumerate(types))
    database.query(f"create table typed (id int, {columns}) {'' if server == 'postgres' else 'character set utf8mb4'}")
    cases = [(f"c{n}", *case) for n, own in enumerate(types.values()) for case in own]
    records = [f'{{"id":{id},"{column}":{value}}}' for id, (column, value, _) in enumerate(cases)]
    cluster.create_topic("typed")
    cluster.produce("typed", records)
    connector = sink(database, topics="typed", errors_deadletterqueue_context_headers_enable=True) | DEAD_LETTERS
    worker = Worker(tmp_path, cluster, [connector], PLAIN_JSON).start()
    worker.wait_until("all records are read", lambda: committed(cluster, "sink") == len(records))

    dead, wrong = letters(cluster), []
    utc = "set timezone = 'UTC'" if server == "postgres" else "set time_zone = '+00:00'"
    with database.connect() as connection:
        (cursor := connection.cursor()).execute(utc)
        for id, (column, _, expected) in enumerate(cases):
            cursor.execute(f"select concat({column}) from typed where id = {id}")
            found = [text or None for (text,) in cursor.fetchall()]
            cause = dead.get(records[id], {}).get("__connect.errors.exception.message", b"").decode()

            is_refused = isinstance(expected, str) and expected[0] == "!"
            if not (column in cause and expected[1:] in cause and not found if is_refused else found == [expected]):
                wrong.append(f"{records[id]}: {found} {cause}")
    assert not wrong, "\n".join(wrong)


@pytest.mark.parametrize("server", SERVERS)
def test_an_absent_field_keeps_its_column_and_null_clears_it(tmp_path, cluster, server, request):
    database = request.getfixturevalue(server)
    changes = [(1, '{"a":1,"b":2}'), (1, '{"b":null}'), (2, '{"B":3}'), (3, '{"a":4}'), (3, None), (4, "{}")]
    expected = [(1, 1, None), (2, 7, 3), (4, 7, 8)]
    keys = {
        "by_object": (lambda id: json.dumps({"id": id}), JSON_KEYS),
        "by_number": (str, JSON_KEYS | {"pk.fields": "id"}),
        "by_text": (str, {"pk.fields": "id"}),
    }
    sinks = []
    for name, (key, settings) in keys.items():
        database.query(f"create table {name} (id bigint primary key, a int default 7, b int default 8)")
        cluster.create_topic(name)
        cluster.produce(name, [{"key": key(id), "value": value} for id, value in changes])
        own = {"insert_mode": "upsert", "pk_mode": "record_key", "delete_enabled": True, "auto_evolve": True}
        sinks.append(sink(database, name, topics=name, **own) | settings)
    worker = Worker(tmp_path, cluster, sinks, PLAIN_JSON).start()
    for name in keys:
        wait_for_rows(database, f"select * from {name} order by id", expected)

    database.query("alter table by_text add c int")
    for name in ("by_text", "by_number"):
        cluster.produce(name, [{"key": "1", "value": '{"c": 5}'}])
    wait_for_rows(database, "select * from by_text where id = 1", [(1, 1, None, 5)])
    eventually("the other fails", lambda: "no column c (auto.evolve adds none" in trace(worker, "by_number"))


@pytest.mark.parametrize("server", SERVERS)
def test_round_trips_do_not_depend_on_the_fields_that_are_present(tmp_path, cluster, server, request):
    database = request.getfixturevalue(server)
    names = "abcdefgh"
    database.query(f"create table sparse (id int primary key, {', '.join(f'{name} int' for name in names)})")
    rows = list(itertools.product([None, 1], repeat=len(names)))
    members = [{name: 1 for name, value in zip(names, row, strict=True) if value} for row in rows]
    cluster.create_topic("sparse")
    cluster.produce("sparse", [json.dumps(row | {"id": id}) for id, row in enumerate(members)])

    with Link(database) as link:
        own = {"insert_mode": "upsert", "pk_mode": "record_value", "pk_fields": "id", "connection_url": link.url}
        Worker(tmp_path, cluster, [sink(database, topics="sparse", **own)], PLAIN_JSON).start()
        wait_for_rows(database, f"select {', '.join(names)} from sparse order by id", rows)
        assert link.trips < 60


def test_the_zone_of_the_sink_applies_to_what_has_none_and_rounding_can_be_accepted(tmp_path, cluster, postgres):
    postgres.query("create table zoned (local timestamp(3), instant timestamptz, price numeric(4, 2))")
    cluster.create_topic("zoned")
    cluster.produce("zoned", ['{"local":"2024-07-01T10:00:00.0019Z","instant":"2024-07-01T10:00:00","price":1.005}'])
    connector = sink(postgres, topics="zoned", db_timezone="Europe/Berlin", klamm_accept_changed_values="rounded")
    Worker(tmp_path, cluster, [connector], PLAIN_JSON).start()

    query = "select local::text, (instant at time zone 'UTC')::text, price::text from zoned"
    wait_for_rows(postgres, query, [("2024-07-01 12:00:00.002", "2024-07-01 08:00:00", "1.01")])


@pytest.mark.parametrize("server", ["postgres", "mariadb"])
def test_micros_of_avro_get_a_timestamp_and_an_existing_number_stays(tmp_path, cluster, server, request):
    database = request.getfixturevalue(server)
    database.query("create table numbered (id int, made bigint)")
    micros = {"type": "long", "logicalType": "timestamp-micros"}
    fields = [{"name": "id", "type": "int"}, {"name": "made", "type": micros}]
    added = {"name": "paid", "type": micros, "default": 1}
    made = datetime.datetime(2024, 3, 1, 12, 0, 0, 123456, datetime.UTC)
    cluster.create_topic("timed")
    cluster.produce("timed", avro_values(cluster, "timed", fields, [{"id": 1, "made": made}]))
    cluster.produce("timed", avro_values(cluster, "timed", [*fields, added], [{"id": 2, "made": made, "paid": made}]))
    own = {"topics": "timed", "auto_evolve": True}
    sinks = [sink(database, name, table_name_format=name, **own) for name in ("timed", "numbered")]
    Worker(tmp_path, cluster, sinks, avro(cluster)).start()

    stored = made if server == "postgres" else made.replace(tzinfo=None)
    default = datetime.datetime(1970, 1, 1, 0, 0, 0, 1, stored.tzinfo)
    wait_for_rows(database, "select * from timed order by id", [(1, stored, default), (2, stored, stored)])
    number = 1709294400123456
    wait_for_rows(database, "select * from numbered order by id", [(1, number, default), (2, number, stored)])
