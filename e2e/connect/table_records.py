"""Seeded records whose schemas change, and the way from a row back to its record."""

import base64
import datetime
import decimal
import io
import json
import struct
from decimal import Decimal

EPOCH = datetime.datetime(1970, 1, 1, tzinfo=datetime.UTC)
LAST = datetime.datetime(9999, 12, 31, 23, 59, 59, 999999, datetime.UTC)
NAMES = ["a", "A", "a.b", "a_b", "+1", "-1", "", "é x", "$names", "list", "element", "value", "_kafka_key", "n", "m"]
SCALARS = ["null", "true", '""', '"7"', '"\\"é\\n"', "0", "-3", "1.10", "1e400", "0.1000000000000000000001", "5e-324"]
SCALARS += [str(number) for number in (2**53 + 1, 2**60, -(2**63), 2**64 - 1, 10**40 + 1)]
TEXTS, LONGS, BYTES = ["", "é\n", "7"], [0, 2**53 + 1, -(2**63)], [b"", b"\xff\0"]
TIMES = [EPOCH - datetime.timedelta(microseconds=1), LAST]


def parse(text):
    return json.loads(text, parse_float=Decimal)


def rebuild(row):
    """Follows docs/guides/tables.md, and needs no schema."""
    cells = {name: cell for name, cell in row.items() if not name.startswith("_kafka_") or name.endswith("_")}
    return merge(cells, parse(row.get("_kafka_rest") or "null"))


def merge(cell, rest):
    if isinstance(cell, list) and cell and isinstance(cell[0], tuple):
        cell = {str(key): value for key, value in cell}
    if isinstance(cell, list) and cell:
        return [merge(*pair) for pair in zip(cell, rest or [None] * len(cell), strict=True)]
    if not isinstance(cell, dict):
        return cell if rest is None else rest

    rest = rest or {}
    names = rest.pop("$names", {})
    fields = {names.get(name, name): value for name, value in cell.items() if value is not None}
    rest = {name.removeprefix("$"): value for name, value in rest.items()}
    return {name: merge(fields.get(name), rest.get(name)) for name in fields | rest}


class Union:
    def __init__(self, branch, value):
        self.branch, self.value = branch, value


def equals(sent, found, may_be_widened):
    """`sent` stands for the record's schema: it says whether a text of JSON means bytes or a time."""
    match sent, found:
        case Union(), _:
            return equals({sent.branch: sent.value} if isinstance(found, dict) else sent.value, found, may_be_widened)
        case dict(), str():
            return equals(sent, parse(found), may_be_widened)
        case dict(), dict() | []:
            sent, found = {str(name): value for name, value in sent.items()}, dict(found)
            return all(equals(sent.get(name), found.get(name), may_be_widened) for name in sent | found)
        case list(), list():
            pairs = zip(sent, found, strict=False)
            return len(sent) == len(found) and all(equals(*pair, may_be_widened) for pair in pairs)
        case (list() | bool(), str()) if may_be_widened:
            return equals(sent, parse(found), may_be_widened)
        case bytes(), str():
            return sent == base64.b64decode(found)
        case datetime.date(), str():
            return sent == type(sent).fromisoformat(found)
        case datetime.date(), datetime.date():
            return midnight(sent) == midnight(found)
        case (Decimal(), float()) | (float(), Decimal()):
            return Decimal(str(sent)) == Decimal(str(found))
        case bool(), int() | float() | Decimal() if may_be_widened:
            return int(sent) == found
        case float(), str() if may_be_widened:
            return sent == float(found) or sent == single_precision(float(found))
        case int() | Decimal(), str() if may_be_widened:
            return sent == parse(found)
    return sent == found and isinstance(sent, bool) == isinstance(found, bool)


def single_precision(number):
    return struct.unpack("f", struct.pack("f", number))[0]


def midnight(day):
    return day if isinstance(day, datetime.datetime) else datetime.datetime.combine(day, EPOCH.timetz())


def json_text(chance, depth=0):
    kind = chance.randrange(1 + 3 * depth)
    if kind == 0:
        names = chance.sample(NAMES, chance.randrange(4))
        return "{" + ",".join(f"{json.dumps(name)}:{json_text(chance, depth + 1)}" for name in names) + "}"
    if kind == 1:
        return "[" + ",".join(json_text(chance, depth + 1) for _ in range(chance.randrange(3))) + "]"
    return chance.choice(SCALARS)


def json_records(chance, register, count):
    """Yields the bytes and the value of each record. Some have an open schema, which they need not obey."""
    types = ["integer", "number", "string", "boolean", "object"]
    properties = {name: {"type": chance.choice(types)} for name in chance.sample(NAMES, 3)}
    head = register("JSON", json.dumps({"type": "object", "properties": properties | {"m": {"$ref": "#"}}}))
    for _ in range(count):
        text = json_text(chance)
        yield chance.choice([b"", b"", head]) + text.encode(), parse(text)


def avro_type(chance, depth):
    """Returns a schema, and a function that makes its values."""
    scale = chance.choice([0, 2, 9])
    amounts = [Decimal(f"{digits}e-{scale}") for digits in (-1, 110, 10**44 + 1)]
    scalars = [
        ("string", TEXTS),
        ("long", LONGS),
        ("boolean", [True, False]),
        ("bytes", BYTES),
        ("int", [-(2**31), 1]),
        ("float", [0.5, 0.10000000149011612]),
        ("double", [0.1, 1e300]),
        ({"type": "long", "logicalType": "timestamp-micros"}, TIMES),
        ({"type": "int", "logicalType": "date"}, [time.date() for time in TIMES]),
        ({"type": "bytes", "logicalType": "decimal", "precision": 50, "scale": scale}, amounts),
    ]
    match chance.randrange(1 + 8 * depth):
        case 0:
            names = chance.sample("aAbcdefghijk", chance.randrange(4) if depth else 10)
            parts = {name: avro_type(chance, depth + 1) for name in names}
            fields = [{"name": name, "type": part[0]} for name, part in parts.items()]
            schema = {"type": "record", "name": f"R{chance.getrandbits(40)}", "fields": fields}
            return schema, lambda: {name: part[1]() for name, part in parts.items()}
        case 1:
            inner, make = avro_type(chance, depth + 1)
            return {"type": "array", "items": inner}, lambda: [make() for _ in range(chance.randrange(3))]
        case 2:
            inner, make = avro_type(chance, depth + 1)
            return {"type": "map", "values": inner}, lambda: {name: make() for name in chance.sample(NAMES, 2)}
        case 3:
            branches = scalars[: chance.randint(1, 4)]
            values = [None] + [Union(name, value) for name, values in branches for value in values]
            return ["null"] + [name for name, _ in branches], lambda: chance.choice(values)
    schema, values = chance.choice(scalars)
    return schema, lambda: chance.choice(values)


def avro_records(chance, register, count):
    import fastavro

    def tagged(value):
        match value:
            case dict():
                return {name: tagged(one) for name, one in value.items()}
            case list():
                return list(map(tagged, value))
        return (value.branch, value.value) if isinstance(value, Union) else value

    schema, make = avro_type(chance, 0)
    schema["fields"].append({"name": "next", "type": ["null", schema["name"]]})
    head = register("AVRO", json.dumps(schema))
    for _ in range(count):
        value, out = make() | {"next": chance.choice([None, make() | {"next": None}])}, io.BytesIO()
        with decimal.localcontext(prec=60):
            fastavro.schemaless_writer(out, schema, tagged(value))
        yield head + out.getvalue(), value


def protobuf_records(chance, register, count):
    from google.protobuf import descriptor_pb2, descriptor_pool, empty_pb2, message_factory, struct_pb2, timestamp_pb2

    types = {"uint64": [0, 2**63 + 5, 2**64 - 1], "sint64": LONGS, "uint32": [2**32 - 1], "int32": [0, -1]}
    types |= {"string": TEXTS, "bytes": BYTES, "bool": [True, False], "double": [0.1], "float": [0.5]}
    types |= {".google.protobuf.Timestamp": TIMES, ".google.protobuf.Empty": [{}]}
    types |= {".google.protobuf.Struct": [{"a": [1.5, "x", None], "b": {"c": True}}]}

    pool, file = descriptor_pool.DescriptorPool(), descriptor_pb2.FileDescriptorProto(name="row.proto", syntax="proto3")
    for known in (empty_pb2, struct_pb2, timestamp_pb2):
        file.dependency.append(pool.AddSerializedFile(known.DESCRIPTOR.serialized_pb).name)
    message, fields = file.message_type.add(name="Row"), {}
    message.field.add(name="next", number=1, label=1, type="TYPE_MESSAGE", type_name=".Row")
    for number, name in enumerate(chance.sample("abcdefghijklmnop", 12), 2):
        kind, is_list = fields[name] = chance.choice(list(types)), chance.random() < 0.25
        about = {"type": "TYPE_MESSAGE", "type_name": kind} if "." in kind else {"type": f"TYPE_{kind.upper()}"}
        message.field.add(name=name, number=number, label=3 if is_list else 1, **about)
    pool.Add(file)
    head = register("PROTOBUF", base64.b64encode(file.SerializeToString()).decode()) + b"\0"

    def fill(row):
        value = {}
        for name, (kind, is_list) in fields.items():
            items = chance.choices(types[kind], k=chance.randrange(3) if is_list else 1)
            value[name] = items if is_list else items[0]
            if "." not in kind:
                row.MergeFrom(type(row)(**{name: value[name]}))
                continue
            for item in items:
                inner = getattr(row, name).add() if is_list else getattr(row, name)
                inner.SetInParent()
                if item:
                    inner.update(item) if isinstance(item, dict) else inner.FromDatetime(item)
        row.SetInParent()
        return value | ({"next": fill(row.next)} if chance.random() < 0.3 else {})

    for _ in range(count):
        row = message_factory.GetMessageClass(pool.FindMessageTypeByName("Row"))()
        value = fill(row)
        yield head + row.SerializeToString(), value
