"""The cases of EventRouter. As a program, this file writes Debezium's answers to outbox.tsv."""

import base64
import json
from pathlib import Path

from debezium.events import field, record
from debezium.unwrap import debezium_converter, show
from test_data import JSON, line

TABLE = Path(__file__).with_name("outbox.tsv")
ROUTER = {"transforms": "t", "transforms.t.type": "io.debezium.transforms.outbox.EventRouter"}
COLUMNS = [
    field("id", "int64", optional=False),
    field("aggregatetype", "string"),
    field("aggregateid", "string"),
    field("payload", "string", name="io.debezium.data.Json"),
    field("kind", "string", default="plain"),
    field("shard", "int32"),
    field("made", "int64", name="io.debezium.time.MicroTimestamp"),
    field("raw", "bytes"),
]
ROW = {"id": 7, "aggregatetype": "Order", "aggregateid": "k", "kind": "new", "shard": 2, "made": 5999, "raw": "AAE="}


def event(operation="c", payload='{"a":1}', **columns):
    fields = [field("after", "struct", name="db.shop.outbox.Value", fields=COLUMNS), field("op", "string")]
    fields += [field("ts_ms", "int64"), field("source", "struct", fields=[field("connector", "string")])]

    after = None if operation in "dt" else ROW | {"payload": payload} | columns
    values = {"after": after, "op": operation, "ts_ms": 9, "source": {"connector": "postgresql"}}
    return record(fields, values, name="db.shop.outbox.Envelope")


ROWS = {
    "insert": event(),
    "nulls": event(payload=None, aggregateid=None, kind=None, shard=None, made=None),
    "blank": event(payload=" "),
}
OTHERS = {
    "snapshot": event("r"),
    "update": event("u"),
    "delete": event("d"),
    "no route": event(aggregatetype=None),
    "tombstone": None,
    "heartbeat": record([field("ts_ms", "int64")], {"ts_ms": 1}, name="Heartbeat"),
}
DOCUMENTS = [
    '{"z":"ü","b":true,"i":-1,"l":4294967296,"d":1.5,"e":1e3,"o":{"y":{},"x":2}}',
    '{"null":null,"empty":[],"n":1}',
    '{"a":[1,null],"b":[{"x":1},{"x":2}],"c":[[{"y":{"z":1}}]]}',
    '{"a":[1,"b"]}',
    '{"a":[null]}',
    '{"a":',
    "12",
]
PAYLOADS = {text: event(payload=text) for text in DOCUMENTS}
EXPAND = "table.expand.json.payload=true"
PLACE = "table.fields.additional.placement"
CASES = {
    "": ROWS | OTHERS,
    "table.op.invalid.behavior=fatal": {"update": OTHERS["update"]},
    "route.tombstone.on.empty.payload=true table.field.event.timestamp=made": ROWS,
    "table.field.event.timestamp=id": {"insert": event()},
    "table.field.event.id=kind table.field.event.key=shard table.field.event.payload=raw": ROWS,
    "route.by.field=kind route.topic.regex=n(.*) route.topic.replacement=$1.events": ROWS,
    f"{PLACE}=kind:header:type,made:HEADER,shard:partition": ROWS,
    f"{PLACE}=kind:envelope:type,id:envelope table.field.event.schema.version=shard {EXPAND}": ROWS,
    **{f"{PLACE}={wrong}": {"insert": event()} for wrong in ("absent:header", "kind", "kind:partition")},
    f"{PLACE}=absent:header table.field.additional.missing=ignore": {"insert": event()},
    EXPAND: PAYLOADS,
    f"{EXPAND} table.json.payload.null.behavior=optional_bytes": PAYLOADS,
}


def case(settings, value):
    own = ROUTER | {"in": JSON, "out": JSON, "shows_place": "true", "transforms.t.replace.null.with.default": "true"}
    own |= {f"{side}.replace.null.with.default": "false" for side in ("in", "out")}
    own |= dict(f"transforms.t.{pair}".split("=") for pair in settings.split())
    return line(own, value and value.encode())


def summarize(answer):
    if "topic" not in answer:
        return "error" if answer else "dropped"

    parts = [answer["topic"], answer["partition"], answer["timestamp"]]
    parts += [f"{name}={text and base64.b64decode(text).decode()}" for name, text in answer["headers"][1:]]
    for document in (json.loads(answer[side] or "null") for side in ("key", "value")):
        parts.append(document and f"{show(document['schema'])} = {json.dumps(document['payload'])}")
    return "\t".join(map(str, parts))


def observe(convert):
    """Returns the lines of the table: settings, event, topic, partition, timestamp, headers, key and value."""
    cases = {f"{text}\t{name}": case(text, one) for text, events in CASES.items() for name, one in events.items()}
    answers = convert(list(cases.values()))
    return [f"{name}\t{summarize(answer)}" for name, answer in zip(cases, answers, strict=True)]


if __name__ == "__main__":
    TABLE.write_text("".join(f"{row}\n" for row in observe(debezium_converter("3.6.0"))))
