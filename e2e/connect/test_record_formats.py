"""FilterByValue, and the check of a sink's converters against its topics."""

import decimal
import json

from harness import Worker, eventually, klamm
from sink_helpers import DEAD_LETTERS, PLAIN_JSON, avro, avro_values, check, committed, trace

ENVELOPES = PLAIN_JSON | {"value.converter.schemas.enable": True}
FIELDS = [
    {"name": "id", "type": "long"},
    {"name": "total", "type": {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}},
    {"name": "at", "type": {"type": "long", "logicalType": "timestamp-micros"}},
]
ROWS = [{"id": n, "total": decimal.Decimal(f"100.0{n}"), "at": n} for n in range(4)]


def sink(folder, name, topic, more):
    return {"name": name, "connector.class": "FileStreamSink", "topics": topic, "file": folder / f"{name}.txt"} | more


def fill(cluster, **topics):
    for topic, records in topics.items():
        cluster.create_topic(topic)
        cluster.produce(topic, records)


def test_the_filter_decides_as_the_command_line_does(tmp_path, cluster):
    def with_headers(values):
        return [{"value": value, "headers": {"code": "7" if n == 3 else "007"}} for n, value in enumerate(values)]

    plain = [json.dumps(row, default=float) for row in ROWS]
    fill(cluster, typed=with_headers(avro_values(cluster, "typed", FIELDS, ROWS)), plain=with_headers(plain))
    conditions = {"plain": "value.total > 100.01 and headers.code = '007'"}
    conditions["typed"] = "value.total > 100 and value.at > 1970-01-01T00:00:00.000001 and headers.code = '007'"

    connectors = []
    for topic, converters in {"typed": avro(cluster), "plain": PLAIN_JSON}.items():
        more = {"transforms": "large,id", "transforms.large.type": "klamm.FilterByValue"}
        more |= {"transforms.id.type": "ExtractField$Value", "transforms.id.field": "id"}
        more["transforms.large.keep"] = conditions[topic]
        connectors.append(sink(tmp_path, topic, topic, converters | more))
    Worker(tmp_path, cluster, connectors).start()

    for topic, condition in conditions.items():
        eventually("all is committed", lambda topic=topic: committed(cluster, topic) == 4)
        addresses = ["--bootstrap", cluster.bootstrap, "--registry", cluster.registry]
        shown = klamm("consume", topic, "--from-beginning", "--max", "1", "--filter", condition, *addresses).stdout
        assert json.loads(shown)["id"] == 2 and (tmp_path / f"{topic}.txt").read_text() == "2\n"


def test_the_check_refuses_only_a_sink_that_can_never_write(tmp_path, cluster):
    typed = avro_values(cluster, "typed", FIELDS, ROWS)
    fill(cluster, typed=typed, plain=['{"id":1}', None], empty=[], mixed=[typed[0], '{"id":1}'])
    fill(cluster, keyed=[{"key": key, "value": "{}"} for key in ("7", "ann")], long=typed * 100)
    latest = {"consumer.override.auto.offset.reset": "latest"}
    keys = {"key.converter": PLAIN_JSON["value.converter"]}

    for topic, more, expected in [
        ("typed", PLAIN_JSON, ["error: value.converter: cannot read the topic typed", "AvroConverter"]),
        ("typed", PLAIN_JSON | DEAD_LETTERS, ["error: value.converter", "AvroConverter"]),
        ("plain", ENVELOPES, ["error: value.converter", "value.converter.schemas.enable=false"]),
        ("plain", {}, ["error: value.converter", "value.converter.schemas.enable=false"]),
        ("plain", avro(cluster), ["error: value.converter", "JsonConverter"]),
        ("keyed", PLAIN_JSON | keys, ["error: key.converter", "StringConverter"]),
        ("long", PLAIN_JSON, ["error: value.converter"]),
        ("long", PLAIN_JSON | DEAD_LETTERS, ["warning: value.converter"]),
        ("typed", PLAIN_JSON | latest, ["warning: value.converter"]),
        ("typed", avro(cluster), []),
        ("plain", PLAIN_JSON, []),
        ("empty", ENVELOPES, []),
        ("absent", ENVELOPES, []),
        ("mixed", PLAIN_JSON | DEAD_LETTERS, []),
    ]:
        code, report = check(tmp_path / "check", cluster, sink(tmp_path, "new", topic, more))
        assert all(text in report for text in expected) and ("cannot read" in report) == bool(expected), report
        assert code == (2 if expected and expected[0].startswith("error") else 0), report

    cluster.kill()
    assert check(tmp_path / "check", cluster, sink(tmp_path, "new", "typed", PLAIN_JSON))[0] == 0


def test_the_check_refuses_a_jdbc_sink_without_fields_or_types(tmp_path, cluster, postgres):
    fill(cluster, plain=['{"id":1}'], typed=avro_values(cluster, "typed", FIELDS, ROWS))
    postgres.query("create table checked (id text)")
    own = {"name": "new", "connector.class": "JdbcSinkConnector", "connection.url": postgres.url, "auto.create": True}
    own |= {"connection.user": postgres.user, "connection.password": postgres.password} | PLAIN_JSON
    strings = {"value.converter": PLAIN_JSON["key.converter"], "table.name.format": "checked"}
    hoist = {"transforms": "h", "transforms.h.type": "HoistField$Value", "transforms.h.field": "id"}

    for topic, more, expected in [
        ("plain", strings, "JsonConverter"),
        ("typed", strings, "AvroConverter"),
        ("plain", {}, "Create the table"),
        ("plain", strings | hoist, None),
        ("plain", {"table.name.format": "checked"}, None),
        ("typed", avro(cluster), None),
    ]:
        code, report = check(tmp_path / "check", cluster, own | {"topics": topic} | more)
        assert (code != 0) == bool(expected) and (expected or "") in report, (topic, more, report)


def test_a_wrong_converter_fails_only_its_task_which_names_the_right_one(tmp_path, cluster):
    fill(cluster, typed=avro_values(cluster, "typed", FIELDS, ROWS))
    wrong, right = sink(tmp_path, "wrong", "typed", PLAIN_JSON), sink(tmp_path, "right", "typed", avro(cluster))
    worker = Worker(tmp_path, cluster, [wrong, right]).start()

    eventually("one works", lambda: committed(cluster, "right") == 4)
    eventually("the other fails", lambda: "value.converter=io.confluent.connect.avro.Avro" in trace(worker, "wrong"))
    assert "errors.tolerance" not in trace(worker, "wrong")

    def validate(name):
        settings = {key: str(value) for key, value in wrong.items()} | {"name": name}
        answer = worker.call("PUT", "/connector-plugins/FileStreamSink/config/validate", settings)[1]
        return answer["error_count"], len(answer["warnings"])

    assert validate("wrong") == (1, 0)
    assert validate("right") == (0, 1), "a sink that has run is never refused"
