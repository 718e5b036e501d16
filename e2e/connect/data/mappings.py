"""The inputs of test_converters.py."""

import json
import random

from data.edges import SCALARS, logical, schema, struct, value

INT, TEXT = {"type": "int32"}, {"type": "string"}
OPTIONAL = {"optional": True}


def on(*names):
    return dict.fromkeys(names, "true")


def written():
    """Yields the name, the settings, a schema of Connect and a value. Each converter writes each of them."""
    for name, (of, values) in SCALARS.items():
        yield f"whole-{name}", {}, of, values[-1]
    yield "whole-optional", {}, TEXT | OPTIONAL, "x"
    yield "whole-array", {}, {"type": "array", "items": INT}, [1]

    def each_type(more):
        return struct("db.Row", **{f"a_{name}": of | more(values) for name, (of, values) in SCALARS.items()})

    arrays = struct(**{f"a_{name}": {"type": "array", "items": of} for name, (of, _) in SCALARS.items()})
    yield "edges", {}, arrays, {f"a_{name}": values for name, (_, values) in SCALARS.items()}
    nullable = each_type(lambda _: OPTIONAL)
    zeros = {f"a_{name}": values[0] for name, (_, values) in SCALARS.items()}
    yield "zeros", {}, nullable, zeros
    yield "nulls", {}, nullable, {}
    yield "optional", on("optional.for.nullables") | {"connect.meta.data": "false"}, nullable, zeros | {"a_int8": None}
    yield "wrapper", on("wrapper.for.nullables") | {"decimal.format": "NUMERIC"}, nullable, zeros | {"a_int8": None}
    yield "defaults", {}, each_type(lambda values: OPTIONAL | {"default": values[1]}), {}

    time = struct(at=SCALARS["Timestamp"][0] | OPTIONAL | {"default": 5})
    yield "default-time", {}, time, {}
    yield "default-ignored", on("ignore.default.for.nullables"), time, {}
    yield "default-array", {}, struct(a={"type": "array", "items": INT, "default": [1]} | OPTIONAL), {"a": [2]}
    yield "year-1", {}, struct(a=SCALARS["Date"][0]), {"a": -719164}
    yield "year-10000", {}, struct(a=SCALARS["Timestamp"][0]), {"a": 253_402_300_800_000}
    precise = logical("Decimal", "bytes", scale="2", **{"connect.decimal.precision": "9"})
    yield "decimals", {}, struct(a=precise, b=logical("Decimal", "bytes", scale="-2")), {"a": "AQ==", "b": "AQ=="}
    micros = {"type": "int64", "name": "io.debezium.time.MicroTimestamp", "version": 1, "doc": "µs"}
    yield "metadata", {}, struct("a.b.Key", a=micros | {"parameters": {"z": "1", "avro.x": "2"}}), {"a": 1}

    names = {"unit price": 1, "größe": 2, "1st": 3, "_id": 4, "a/b": 5}
    yield "scrubbed", on("scrub.invalid.names"), struct("my-db.t", **dict.fromkeys(names, INT)), names
    yield "umlaut", {}, struct("t", größe=INT), {"größe": 1}
    for name in ("shop.Row", "Row", None):
        row = struct(name, id=INT) | OPTIONAL
        yield f"twice-{name}", {}, struct("Change", before=row, after=row), {"after": {"id": 1}}
    yield "named-like-field", {}, struct(row=struct("row", id=INT)), {"row": {"id": 1}}
    yield "closed", {"object.additional.properties": "false"}, struct(a=struct()), {"a": {}}

    labels = {"type": "map", "keys": TEXT | OPTIONAL, "values": INT}
    yield "optional-keys", {}, struct(a=labels), {"a": {"k": 1}}
    yield "optional-keys-allowed", on("allow.optional.map.keys"), struct(a=labels), {"a": {"k": 1}}
    yield "named-map", {}, struct(a=labels | {"keys": INT, "name": "shop.by_id"}), {"a": [[1, 2]]}
    enum = "io.confluent.connect.avro.Enum"
    color = TEXT | {"name": "shop.Color", "parameters": {enum: "shop.Color", f"{enum}.R": "R", f"{enum}.G": "G"}}
    yield "enum", on("enhanced.avro.schema.support"), struct(a=color, b=color | OPTIONAL), {"a": "G", "b": "R"}

    for seed in range(25):
        r = random.Random(seed)
        of = schema(r)
        yield f"seed-{seed}", {}, of, value(r, of)


def record(name, **fields):
    fields = [{"name": key} | (of[0] if isinstance(of, tuple) else {"type": of}) for key, of in fields.items()]
    return {"type": "record", "name": name, "fields": fields}


def avro():
    """Yields the name, the settings, the type of the field `a`, and its bytes."""
    fixed = {"type": "fixed", "name": "F", "size": 2}
    union = ["null", "int", "shop.Color", record("P", x="long"), {"type": "array", "items": "int"}, fixed]
    for at, payload in enumerate(["00", "0201", "0402", "0604", "08020200", "0a0102"]):
        yield f"union-{at}", {}, union, payload
    yield "union-enhanced", on("enhanced.avro.schema.support"), union, "0604"
    yield "union-of-one", {}, ["int"], "0002"
    yield "reference", {}, {"type": "map", "values": "shop.Color"}, "02026b0200"
    yield "null-beside-default", {}, ({"type": ["string", "null"], "default": "x"},), "02"
    yield "default", {}, ({"type": "int", "default": 7, "doc": "d"},), "02"
    yield "default-array", {}, ({"type": {"type": "array", "items": "int"}, "default": [7]},), "00"
    yield "fixed-decimal", {}, fixed | {"logicalType": "decimal", "precision": 4, "scale": 1}, "ff7f"
    for name in ("timestamp-micros", "time-micros", "local-timestamp-millis", "timestamp-nanos"):
        yield name, {}, {"type": "long", "logicalType": name}, "feffffffffffffffff01"
    yield "blocks", {}, {"type": "array", "items": "int"}, "03040204020600"
    yield "not-utf-8", {}, "string", "0461ff"
    yield "nan", {}, "float", "0000c07f"
    yield "more-bytes", {}, "int", "0202"
    yield "recursion", {}, ["null", "R"], "00"


def protobuf():
    """Yields the name, the settings, the content of a message, and the bytes with their indexes."""
    numbers = "uint32 a = 1; sint64 b = 2; fixed32 c = 3; sfixed32 d = 4;"
    yield "numbers", {}, numbers, "0008ffffffff0f10011dffffffff25ffffffff"
    yield "uint64", {}, "uint64 a = 1;", "0008ffffffffffffffffff01"
    yield "microseconds", {}, "google.protobuf.Timestamp a = 1;", "000a06080110e0c65b"
    yield "unknown-symbol", {}, "Color a = 1;", "000807"
    yield "unknown-field", {}, "int32 a = 1;", "001007"
    yield "map", {}, "map<int32, P> by_id = 1; message P { bool b = 1; }", "000a020801"
    yield "nested", {}, "map<string, int32> m = 1; message P { bool p = 1; } message Q { bool q = 1; }", "0400020801"
    yield "recursion", {}, "R a = 1;", "00"
    yield "proto2", {}, "required int32 a = 1; optional int32 b = 2 [default = 7]; repeated Color c = 3;", "0008011801"
    mixed = "string s = 9; oneof pay { string card = 2; P cash = 3; } Color c = 4; optional int32 o = 5; P p = 6; "
    mixed += "google.protobuf.Int64Value w = 7; repeated P r = 8; map<string, int32> m = 1; message P { bool b = 1; }"
    flags = ["enhanced.protobuf.schema.support", "int.for.enums", "optional.for.nullables", "wrapper.for.nullables"]
    flags = on(*flags, "flatten.unions") | {"generate.index.for.unions": "false", "wrapper.for.raw.primitives": "false"}
    yield "mixed-empty", {}, mixed, "00"
    for name, flag in [("scrub.invalid.names", "false"), *flags.items()]:
        yield f"mixed-{name}", {name: flag}, mixed, "0012017820013a004200"


def json_schema():
    """Yields the name, the settings, the schema of the property `a`, and the record."""
    number, text = {"type": "integer"}, {"type": "string"}
    point, label = ({"type": "object", "properties": one} for one in ({"x": number}, {"y": text}))
    yield "more-members", {}, number, '{"a":1,"b":2}'
    yield "absent", {}, point, '{"a":{}}'
    yield "not-required", on("use.optional.for.nonrequired"), point, '{"a":{}}'
    yield "null-beside-default", {}, {"type": ["boolean", "null"], "default": True}, '{"a":null}'
    yield "default-in-branch", {}, {"oneOf": [{"type": "null"}, number | {"default": 7}]}, '{"a":null}'
    yield "number", {}, {"type": "number"}, '{"a":1.10}'
    yield "uint64", {}, number, '{"a":18446744073709551615}'
    yield "time", {}, text | {"format": "date-time"}, '{"a":"9999-12-31T00:00:00Z"}'
    yield "reference", {}, {"type": "array", "items": {"$ref": "color.json"}}, '{"a":["G"]}'
    yield "enum", {}, {"enum": ["R", "G"]}, '{"a":"G"}'
    yield "const", {}, {"const": "G"}, '{"a":"G"}'
    yield "one-of", {}, {"oneOf": [{"type": "null"}, number, text]}, '{"a":"x"}'
    yield "any-of", on("use.optional.for.nonrequired"), {"anyOf": [point, label]}, '{"a":{"y":"x"}}'
    yield "all-of", on("use.optional.for.nonrequired"), {"allOf": [point, label]}, '{"a":{"x":1,"y":"x"}}'
    yield "map", {}, {"type": "object", "additionalProperties": number}, '{"a":{"k":1}}'
    yield "invalid", on("json.fail.invalid.schema"), number | {"minimum": 2}, '{"a":1}'


# For each format, the name and the text of the schema that the others may reference.
COLORS = {
    "AVRO": ("shop.Color", '{"type":"enum","name":"shop.Color","symbols":["R","G"]}'),
    "PROTOBUF": ("color.proto", 'syntax = "proto3"; package shop; enum Color { RED = 0; GREEN = 1; }'),
    "JSON": ("color.json", '{"type":"string","enum":["R","G"]}'),
}


def foreign():
    """Yields the format, the name, the settings, a schema that no converter writes, and a payload."""
    for name, settings, of, payload in avro():
        yield "AVRO", name, settings, json.dumps(record("shop.R", a=of)), bytes.fromhex(payload)
    imports = 'import "color.proto"; import "google/protobuf/timestamp.proto"; import "google/protobuf/wrappers.proto";'
    for name, settings, content, payload in protobuf():
        text = f'syntax = "{name if name == "proto2" else "proto3"}"; package shop; {imports} message R {{ {content} }}'
        yield "PROTOBUF", name, settings, text, bytes.fromhex(payload)
    for name, settings, of, payload in json_schema():
        text = json.dumps({"type": "object", "title": "R", "properties": {"a": of}, "required": ["a"]})
        yield "JSON", name, settings, text, payload.encode()
