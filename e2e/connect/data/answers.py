"""Asks converters about the inputs of mappings.py. `convert` takes the lines of test_data.py."""

import json
from pathlib import Path

from data import mappings
from harness import http
from test_data import AVRO, JSON, JSON_SCHEMA, PROTOBUF, between, line

CLASSES = {"AVRO": AVRO, "PROTOBUF": PROTOBUF, "JSON": JSON_SCHEMA}
WRITTEN = {f"{kind}.{name}": rest for kind in CLASSES for name, *rest in mappings.written()}
JAVA_DEFAULTS = {"ignore.default.for.nullables": "false", "optional.for.nullables": "false"}


def table(name):
    """Each line has the name of a case, and its answer in JSON. A refused record is null."""
    rows = (row.split("\t") for row in (Path(__file__).parent / f"{name}.tsv").read_text().splitlines())
    return {case: json.loads(answer) for case, answer in rows}


def format_of(case):
    return case.split(".")[0]


def register(cluster, subject, kind, text, references=()):
    """Returns the beginning of the records with this schema."""
    body = {"schema": text, "schemaType": kind, "references": references}
    status, answer = http("POST", f"{cluster.registry}/subjects/{subject}/versions", body)
    assert status == 200, answer
    return answer["id"].to_bytes(5)


def writing(cluster, case, topic, **more):
    own, of, value = WRITTEN[case]
    settings = {f"out.{name}": text for name, text in (JAVA_DEFAULTS | own).items()}
    settings |= {"in.replace.null.with.default": "false"} | more
    record = json.dumps({"schema": of, "payload": value}).encode()
    return line(between(JSON, CLASSES[format_of(case)], cluster, **settings), record, topic)


def write_all(cluster, convert, **more):
    """An answer is the registered schema and the payload."""
    answers = dict.fromkeys(WRITTEN)
    for case, answer in zip(WRITTEN, convert([writing(cluster, case, case, **more) for case in WRITTEN]), strict=True):
        if record := answer.get("value"):
            _, stored = http("GET", f"{cluster.registry}/schemas/ids/{int.from_bytes(record[:5])}")
            answers[case] = [stored["schema"], record[5:].hex()]
    return answers


def outline(of):
    """What a sink makes its columns of."""
    if of is None:
        return "no schema"
    inner = [f"{field['field']}:{outline(field)}" for field in of.get("fields", [])]
    inner += [outline(of[part]) for part in ("items", "keys", "values") if part in of]
    inner += [
        of["parameters"][key] for key in ("scale", "connect.decimal.precision") if key in of.get("parameters", {})
    ]
    name = of.get("name", "").removeprefix("org.apache.kafka.connect.data.")
    text = f"{of['type']} {name}".strip() + (f"<{', '.join(inner)}>" if inner else "")
    return text + "?" * of["optional"] + (f"={json.dumps(of['default'])}" if "default" in of else "")


def read_all(cluster, convert, written, **more):
    """Reads the answers of `write_all` and the foreign records. An answer is the outline and the value."""
    records = {}
    for case, (text, payload) in ((case, answer) for case, answer in written.items() if answer):
        prefix = register(cluster, f"read.{case}-value", format_of(case), text)
        records[case] = (WRITTEN[case][0], prefix + bytes.fromhex(payload))
    for kind, (_, text) in mappings.COLORS.items():
        register(cluster, kind, kind, text)
    for kind, name, own, text, payload in mappings.foreign():
        case = f"{kind}.foreign-{name}"
        references = [{"name": mappings.COLORS[kind][0], "subject": kind, "version": 1}]
        records[case] = (own, register(cluster, f"read.{case}-value", kind, text, references) + payload)

    lines = []
    for case, (own, record) in records.items():
        settings = {f"in.{name}": text for name, text in (JAVA_DEFAULTS | own).items()}
        settings["out.replace.null.with.default"] = "false"
        lines.append(line(between(CLASSES[format_of(case)], JSON, cluster, **settings, **more), record, f"read.{case}"))
    answers = dict.fromkeys(records)
    for case, answer in zip(records, convert(lines), strict=True):
        if "error" not in answer:
            # Java 17 prints this float with a digit that it does not need.
            envelope = json.loads(answer["value"].replace(b"1.17549435E-38", b"1.1754944E-38"))
            answers[case] = [outline(envelope["schema"]), envelope["payload"]]
    return answers
