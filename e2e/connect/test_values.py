"""Edge values of each type pass each converter and the command line. Libraries of others read them, and write them
again for the way back. Each value is equal, or was refused with its field."""

import base64
import datetime
import decimal
import io
import json
import random
import struct

import fastavro
import jsonschema
import pytest
from confluent_kafka.schema_registry.confluent.types import decimal_pb2
from data import edges
from data.answers import register
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory, timestamp_pb2, wrappers_pb2
from google.type import date_pb2, timeofday_pb2
from harness import http, klamm
from test_data import AVRO, JSON, JSON_SCHEMA, PROTOBUF, between, line, ours, text, values

decimal.getcontext().prec = 100
EPOCH = datetime.datetime(1970, 1, 1, tzinfo=datetime.UTC)
MILLISECOND = datetime.timedelta(milliseconds=1)
# From a value of the library to that of JsonConverter.
OF_AVRO = {
    "bytes": text,
    "Decimal": lambda one: edges.unscaled(int(one.scaleb(2))),
    "Date": lambda one: (one - EPOCH.date()).days,
    "Time": lambda one: (datetime.datetime.combine(EPOCH, one, datetime.UTC) - EPOCH) // MILLISECOND,
    "Timestamp": lambda one: (one - EPOCH) // MILLISECOND,
}
OF_PROTOBUF = {
    "bytes": text,
    "Decimal": lambda one: one.scale == 2 and text(one.value),
    "Date": lambda one: OF_AVRO["Date"](datetime.date(one.year, one.month, one.day)),
    "Time": lambda one: ((one.hours * 60 + one.minutes) * 60 + one.seconds) * 1000 + one.nanos / 10**6,
    "Timestamp": lambda one: one.seconds * 1000 + one.nanos / 10**6,
}


def stored(cluster, record, query=""):
    return http("GET", f"{cluster.registry}/schemas/ids/{int.from_bytes(record[:5])}{query}")[1]["schema"]


def through_fastavro(cluster, record):
    """Returns the value, and the record as the library writes it."""
    schema, again = json.loads(stored(cluster, record)), io.BytesIO()
    value = fastavro.schemaless_reader(io.BytesIO(record[5:]), schema)
    fastavro.schemaless_writer(again, schema, value)
    return value, record[:5] + again.getvalue()


def through_protobuf(cluster, record):
    pool = descriptor_pool.DescriptorPool()
    file = descriptor_pb2.FileDescriptorProto.FromString(
        base64.b64decode(stored(cluster, record, "?format=serialized"))
    )
    known = [module.DESCRIPTOR for module in (decimal_pb2, date_pb2, timeofday_pb2, timestamp_pb2, wrappers_pb2)]
    known += [public for one in known for public in one.dependencies]
    file.dependency[:] = [pool.AddSerializedFile(one.serialized_pb).name for one in reversed(known)]
    first = pool.AddSerializedFile(file.SerializeToString()).message_types_by_name[file.message_type[0].name]
    message = message_factory.GetMessageClass(first).FromString(record[6:])
    return message, record[:6] + message.SerializeToString()


def through_jsonschema(cluster, record):
    value = json.loads(record[5:])
    jsonschema.Draft7Validator(json.loads(stored(cluster, record))).validate(value)
    return value, record[:5] + json.dumps(value).encode()


def through_json(_, record):
    return json.loads(record)["payload"], json.dumps(json.loads(record)).encode()


def member(whole, name):
    if isinstance(whole, dict):
        return whole[name]
    is_null = whole.DESCRIPTOR.fields_by_name[name].has_presence and not whole.HasField(name)
    return None if is_null else getattr(whole, name)


def comparable(of, value, scalars, converter):
    def inner(of, value):
        return comparable(of, value, scalars, converter)

    kind = edges.type_name(of)
    if value is None:
        # Protobuf cannot tell null from an empty array or map.
        return [] if converter == PROTOBUF and kind in ("array", "map") else None
    if kind == "struct":
        return [inner(field, member(value, field["field"])) for field in of["fields"]]
    if kind == "array":
        return [inner(of["items"], item) for item in value]
    if kind == "map":
        pairs = map(list, value.items()) if isinstance(value, dict) else value
        pairs = (one if isinstance(one, list) else (member(one, "key"), member(one, "value")) for one in pairs)
        return [(key, inner(of["values"], item)) for key, item in pairs]
    if kind in ("float", "double"):
        return struct.pack(kind[0], float(value))
    return scalars[kind](value) if kind in scalars else value


@pytest.mark.parametrize(
    "converter, library, scalars",
    [
        (AVRO, through_fastavro, OF_AVRO),
        (PROTOBUF, through_protobuf, OF_PROTOBUF),
        (JSON_SCHEMA, through_jsonschema, {}),
        (JSON, through_json, {}),
    ],
    ids=["avro", "protobuf", "json-schema", "json"],
)
def test_a_converter_keeps_each_value(cluster, converter, library, scalars):
    every = {f"a_{name}": all_values for name, (_, all_values) in edges.SCALARS.items()}
    for name in ("a_float", "a_double"):
        every[name] = [*every[name], -0.0, 5e-324, *(edges.NOT_FINITE if converter != JSON_SCHEMA else [])]
    arrays = {f"a_{name}": {"type": "array", "items": of} for name, (of, _) in edges.SCALARS.items()}
    cases = [(edges.struct(**arrays), every)]
    for r in map(random.Random, range(100, 160)):
        cases.append((of := edges.schema(r), edges.value(r, of, entries=3)))

    settings = between(JSON, converter, cluster, **{"out.optional.for.nullables": "true"})
    records = [json.dumps({"schema": of, "payload": value}).encode() for of, value in cases]
    written = ours([line(settings, record, f"t{n}") for n, record in enumerate(records)])
    refusals = [answer["error"] for answer in written if "error" in answer]
    assert len(refusals) <= (10 if converter == PROTOBUF else 0) and "value" in written[0], refusals
    assert all("field " in one and "Protobuf has no " in one for one in refusals), refusals

    kept = [
        (*case, *library(cluster, one["value"])) for case, one in zip(cases, written, strict=True) if "value" in one
    ]
    back = values([line(between(converter, JSON, cluster), again) for *_, again in kept])
    for (of, value, theirs, _), record in zip(kept, back, strict=True):
        expected = comparable(of, value, {}, converter)
        assert comparable(of, theirs, scalars, converter) == expected
        assert comparable(of, json.loads(record)["payload"], {}, converter) == expected


def test_the_plain_converters_keep_each_value():
    numbers = [("Boolean", "boolean", "?"), ("Short", "int16", "h"), ("Integer", "int32", "i"), ("Long", "int64", "q")]
    numbers += [("Float", "float", "f"), ("Double", "double", "d")]
    cases = [(name, kind, struct.Struct(">" + code).pack) for name, kind, code in numbers]
    for name, kind, encode in [*cases, ("String", "string", str.encode), ("ByteArray", "bytes", base64.b64decode)]:
        of, given = edges.SCALARS[kind]
        records = [json.dumps({"schema": of, "payload": value}).encode() for value in given]
        expected = [encode(value) for value in given]
        assert values([line({"in": JSON, "out": name}, record) for record in records]) == expected
        back = values([line({"in": name, "out": JSON}, record) for record in expected])
        assert [encode(json.loads(record)["payload"]) for record in back] == expected


def same(value):
    return value


def as_float(value):
    return struct.pack("f", float(value))


def as_double(value):
    return struct.pack("d", float(value))


def as_bytes(value):
    return value.encode("latin1") if isinstance(value, str) else value


def as_micros(value):
    return value if isinstance(value, int) else (value - EPOCH) // datetime.timedelta(microseconds=1)


def as_decimal(value):
    return decimal.Decimal(str(value))


def as_branch(value):
    return next(iter(value.values())) if isinstance(value, dict) else value


MONEY = {"logicalType": "decimal", "precision": 38, "scale": 2}
AMOUNTS = [str(decimal.Decimal(one).scaleb(-2)) for one in edges.UNSCALED]
COMMON = [
    ("float", as_float, [*edges.FLOATS, 1.1, *edges.NOT_FINITE], [2**24 + 1]),
    ("double", as_double, [*edges.DOUBLES, 5e-324, *edges.NOT_FINITE], [2**53 + 1]),
    ("string", same, edges.TEXTS, []),
]
# For each format: a type, what makes its values comparable, its values, and values that it cannot hold.
TYPES = {
    "AVRO": [
        *COMMON,
        ("double", as_double, [-0.0], []),
        ("null", same, [None], []),
        ("boolean", same, [False, True], []),
        ("int", same, edges.whole(32), [2**31]),
        ("long", same, edges.LONGS, [2**64 - 1, 1.5]),
        ("bytes", as_bytes, [one.decode("latin1") for one in edges.BYTES], ["€"]),
        ({"type": "bytes"} | MONEY, as_decimal, AMOUNTS, [0.001, "n/a"]),
        ({"type": "fixed", "name": "F", "size": 16} | MONEY, as_decimal, AMOUNTS, [10**36]),
        ({"type": "long", "logicalType": "timestamp-micros"}, as_micros, [n * 1000 + 999 for n in edges.MILLIS], []),
        ({"type": "enum", "name": "E", "symbols": ["A", "B"]}, same, ["A", "B"], ["C"]),
        (["null", "long", "double", "string"], as_branch, [None, 0.5, "1", *edges.LONGS], []),
        ({"type": "map", "values": {"type": "array", "items": "long"}}, same, [{}, {"": [], "🦀": edges.LONGS}], []),
    ],
    "PROTOBUF": [
        *COMMON,
        ("optional double", as_double, [-0.0], []),
        ("bool", same, [False, True], []),
        *[(f"{word}{bits}", int, edges.whole(bits), []) for word in ("int", "sint", "sfixed") for bits in (32, 64)],
        *[(f"{word}{bits}", int, [0, 2**bits - 1], [-1]) for word in ("uint", "fixed") for bits in (32, 64)],
        ("bytes", same, [text(one) for one in edges.BYTES], []),
        ("google.protobuf.Timestamp", same, ["0001-01-01T00:00:00Z", "9999-12-31T23:59:59.999999999Z"], []),
        ("E", same, ["A", "B", 7], ["C"]),
        ("map<sint64, string>", same, [{}, {str(n): "x" for n in edges.LONGS}], []),
        ("repeated sint32", same, [[], edges.whole(32)], []),
    ],
    "JSON": [
        ("integer", same, [*edges.LONGS, 2**64 - 1, 10**40 + 1], [1.5]),
        ("number", as_double, [*edges.DOUBLES, -0.0, 5e-324], ["NaN"]),
        ("string", same, edges.TEXTS, []),
        (["null", "boolean", "array", "object"], same, [None, True, [], {"": [{}]}], []),
    ],
}


def schema_text(kind, types):
    if kind == "AVRO":
        return json.dumps({"type": "record", "name": "R", "fields": [{"name": n, "type": of} for n, of in types]})
    if kind == "JSON":
        return json.dumps({"properties": {name: {"type": of} for name, of in types}})
    fields = " ".join(f"{of} {name} = {n + 1};" for n, (name, of) in enumerate(types))
    return f'syntax = "proto3"; import "google/protobuf/timestamp.proto"; message R {{ {fields} enum E {{A=0; B=1;}} }}'


@pytest.mark.parametrize(
    "kind, library", [("AVRO", through_fastavro), ("PROTOBUF", through_protobuf), ("JSON", through_jsonschema)]
)
def test_produce_and_consume_keep_each_value(cluster, kind, library):
    fields = {f"f{n}": row for n, row in enumerate(TYPES[kind])}
    register(cluster, "t-value", kind, schema_text(kind, [(name, row[0]) for name, row in fields.items()]))
    cluster.create_topic("t")
    r = random.Random(3)
    columns = [r.sample((row[2] * 24)[:24], 24) for row in fields.values()]
    given = [dict(zip(fields, row, strict=True)) for row in zip(*columns, strict=True)]

    produce = ["produce", "t", "-b", cluster.bootstrap, "--schema"]
    klamm(*produce, stdin="".join(json.dumps(record) + "\n" for record in given))
    for name, value in [(name, value) for name, row in fields.items() for value in row[3]]:
        result = klamm(*produce, stdin=json.dumps(given[0] | {name: value}), check=False)
        assert result.returncode != 0 and f"field {name}:" in result.stderr, (value, result.stderr)

    theirs, again = zip(*(library(cluster, record.value()) for record in cluster.consume("t")), strict=True)
    if kind == "PROTOBUF":
        theirs = [json_format.MessageToDict(one, always_print_fields_with_no_presence=True) for one in theirs]
    cluster.produce("t", again)
    shown = klamm("consume", "t", "-b", cluster.bootstrap, "--to-end").stdout.split("\n")[:-1]
    shown = [json.loads(record, parse_float=decimal.Decimal) for record in shown]
    for expected, found in zip(given * 3, [*theirs, *shown], strict=True):
        for name, (of, key, *_) in fields.items():
            assert key(found[name]) == key(expected[name]), of
