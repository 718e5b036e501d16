"""The converters of the registry answer as Confluent's do.

The tables in data/ have its answers for data/mappings.py. docs/reference/beside-confluent.md has the versions,
and explains each line of read-differences.tsv.
"""

import json

import pytest
from data import answers
from data.answers import format_of, register, table, writing
from harness import Worker, eventually
from sink_helpers import avro, committed, trace
from test_data import AVRO, JSON, PROTOBUF, between, line, ours, read, values, write

JAVA = {case: answer for case, answer in table("written-java").items() if answer}
# Confluent's converter writes these, and cannot read them. Klamm refuses them.
UNREADABLE = {f"PROTOBUF.whole-{name}" for name in ("Decimal", "Date", "Time", "Timestamp")}
# Java 17 prints a float in these with a digit that it does not need.
LONGER_FLOAT = {"JSON.edges", "JSON.seed-23"}
KEY = {"is_key": "true"}


def different(found, expected):
    return {case: found[case] for case in expected if found[case] != expected[case]}


@pytest.mark.long
def test_the_java_mapping_has_confluents_schemas_and_values(cluster):
    written = answers.write_all(cluster, ours, **{"out.klamm.mapping": "java"})
    assert different(written, JAVA).keys() == UNREADABLE | LONGER_FLOAT
    assert not any(written[case] for case in UNREADABLE)

    found = answers.read_all(cluster, ours, JAVA, **{"in.klamm.mapping": "java"})
    assert different(found, table("read-java")) == table("read-differences")


def changed_records(cluster, earlier, part):
    """Returns the cases that get other bytes than before, in a subject that has the earlier schema."""
    expected = {}
    for case, (text, payload) in earlier.items():
        expected[case] = register(cluster, f"{case}-{part}", format_of(case), text) + bytes.fromhex(payload)
    found = ours([writing(cluster, case, case, **(KEY if part == "key" else {})) for case in earlier])
    return {case for case, answer in zip(earlier, found, strict=True) if answer.get("value") != expected[case]}


@pytest.mark.long
def test_keys_of_java_keep_their_bytes(cluster):
    assert changed_records(cluster, JAVA, "key") == UNREADABLE | LONGER_FLOAT | {"AVRO.whole-Decimal"}


def test_one_decimal_is_never_guessed(cluster):
    text, payload = JAVA["AVRO.whole-Decimal"]
    of_java = line(between(AVRO, JSON, cluster), register(cluster, "t-value", "AVRO", text) + bytes.fromhex(payload))
    [answer] = ours([of_java])
    assert answer["error"].startswith("Fatal") and "klamm.mapping=java" in answer["error"]


def test_a_new_key_can_be_one_decimal_and_never_has_a_length(cluster):
    [key] = values([writing(cluster, "AVRO.whole-Decimal", "new", **KEY)])
    of_java = bytes.fromhex(JAVA["AVRO.whole-Decimal"][1])
    assert key[6:] == of_java and int.from_bytes(key[5:], signed=True) == int.from_bytes(of_java, signed=True)

    [answer] = ours([writing(cluster, "AVRO.whole-Decimal", "new", **KEY, **{"out.klamm.mapping": "legacy"})])
    assert answer["error"].startswith("Fatal") and "key.converter.klamm.mapping=java" in answer["error"]


def test_a_decimal_with_two_readings_stops_a_sink_until_it_has_a_mapping(tmp_path, cluster):
    prefix = register(cluster, "t-value", "AVRO", JAVA["AVRO.whole-Decimal"][0])
    cluster.create_topic("t")
    cluster.produce("t", [prefix + b"\x02\x08"])

    sinks = {name: {"value.converter.klamm.mapping": name} for name in ("java", "legacy")}
    sinks["auto"] = {"errors.tolerance": "all"}
    own = {"connector.class": "FileStreamSink", "topics": "t"} | avro(cluster)
    connectors = [own | {"name": name, "file": tmp_path / name} | more for name, more in sinks.items()]
    worker = Worker(tmp_path, cluster, connectors).start()
    eventually("one has failed", lambda: "klamm.mapping=java" in trace(worker, "auto"))
    assert not (tmp_path / "auto").read_text()

    for name, digits in [("java", "520"), ("legacy", "8")]:
        eventually("it has read the record", lambda name=name: committed(cluster, name) == 1)
        assert (tmp_path / name).read_text().replace(".", "").lstrip("0").strip() == digits


def test_plain_json_fits_the_latest_version_or_is_refused(cluster):
    types = {"f": "float", "d": "double", "u": "long", "a": "int", "b": "int"}
    fields = [{"name": name, "type": [of, "null"], "default": 7} for name, of in types.items()]
    register(cluster, f"{AVRO}-value", "AVRO", json.dumps({"type": "record", "name": "R", "fields": fields}))
    message = "message R { optional float f = 1; double d = 2; uint64 u = 3; oneof o { int32 a = 4; int32 b = 5; } }"
    register(cluster, f"{PROTOBUF}-value", "PROTOBUF", f'syntax = "proto3"; {message}')
    latest = {"in.schemas.enable": "false", "out.auto.register.schemas": "false", "out.use.latest.version": "true"}

    for converter, more in [(AVRO, []), (PROTOBUF, [{"u": -1}, {"a": 1, "b": 2}])]:
        for value in (0.1, None):
            assert read(converter, cluster, write(converter, cluster, converter, {"f": value}, **latest))["f"] == value
        records = [{"f": 2**24 + 1}, {"f": 1e39}, {"d": 2**53 + 1}, {"unknown": 1}, *more]
        settings = between(JSON, converter, cluster, **latest)
        found = ours([line(settings, json.dumps(record).encode(), converter) for record in records])
        for record, answer in zip(records, found, strict=True):
            assert f"field {list(record)[-1]}: " in answer["error"]


def test_half_of_a_surrogate_pair_becomes_a_question_mark():
    settings = {"in": JSON, "in.schemas.enable": "false", "out": "StringConverter"}
    assert values([line(settings, rb'"cut \ud83d"')]) == [b"cut ?"]


def test_a_sink_finds_the_schema_in_a_header(cluster, tmp_path):
    prefix = register(cluster, "t-value", "AVRO", '"long"')
    cluster.create_topic("t")
    cluster.produce("t", [{"value": b"\2", "headers": {"__value_schema_id": prefix}}, prefix + b"\4"])
    sink = {"name": "s", "connector.class": "FileStreamSink", "topics": "t", "file": tmp_path / "out"}
    sink |= {"value.converter": AVRO, "value.converter.schema.registry.url": cluster.registry}
    Worker(tmp_path / "worker", cluster, [sink]).start()
    eventually("both records arrive", lambda: (tmp_path / "out").read_text() == "1\n2\n")
