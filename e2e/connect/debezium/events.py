"""Records with Debezium's types, as JsonConverter writes them."""

import json

DECIMAL_PARTS = [{"field": "scale", "type": "int32"}, {"field": "value", "type": "bytes"}]
# The name below io.debezium, the plain type, and a value.
TYPED = {
    "born": ("time.Date", "int32", 2932896),
    "clock": ("time.MicroTime", "int64", 45296000007),
    "made": ("time.MicroTimestamp", "int64", 1700000000123456),
    "seen": ("time.ZonedTimestamp", "string", "2023-11-15T00:13:20.123456+02:00"),
    "amount": ("data.VariableScaleDecimal", "struct", {"scale": 3, "value": "z8c="}),  # -12.345
}


def field(name, kind, /, **more):
    return {"field": name, "type": kind, "optional": True} | more


def record(fields, payload, **more):
    return json.dumps({"schema": {"type": "struct", "optional": False, "fields": fields} | more, "payload": payload})


def typed_record(columns=TYPED, **more):
    fields = []
    for name, (logical, kind, _) in columns.items():
        parts = DECIMAL_PARTS if "Decimal" in logical else []
        fields.append(field(name, kind, name=f"io.debezium.{logical}", fields=parts, parameters={"length": "10"}))
    return record(fields, {name: column[2] for name, column in columns.items()}, **more)


def change(operation, before, after):
    row = [field("id", "int32", optional=False), field("city", "string"), field("size", "int32", default=5)]
    source = [field("table", "string", optional=False), field("ts_ms", "int64"), field("snap", "string", default="no")]
    fields = [field(name, "struct", name="t.Value", fields=row) for name in ("before", "after")]
    fields += [field("source", "struct", fields=source), field("transaction", "struct", fields=[field("id", "string")])]
    fields += [field("op", "string", optional=False), field("ts_ms", "int64")]

    payload = {"before": before, "after": after, "op": operation, "ts_ms": 2}
    payload |= {"source": {"table": "t", "ts_ms": 1, "snap": None}, "transaction": before and {"id": "x"}}
    return record(fields, payload, name="t.Envelope")
