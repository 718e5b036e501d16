"""The standalone worker, with the file connectors."""

import subprocess

from harness import Worker, eventually, http, ports, program
from harness.prometheus import Prometheus, expect_alerts

STRINGS = {f"{part}.converter": "org.apache.kafka.connect.storage.StringConverter" for part in ("key", "value")}


def source(file, topic="lines", **more):
    return {"name": "in", "connector.class": "FileStreamSource", "file": str(file), "topic": topic} | STRINGS | more


def sink(file, **more):
    return {"name": "out", "connector.class": "FileStreamSink", "file": str(file), "topics": "lines"} | STRINGS | more


def append(file, numbers):
    with open(file, "a") as out:
        out.writelines(f"ä{number}\r\n" for number in numbers)


def read(file):
    return file.read_text(errors="replace").splitlines() if file.exists() else []


def expected(count):
    return [f"ä{number}" for number in range(count)]


def await_states(worker, name, *states):
    def current():
        status = worker.call("GET", f"/connectors/{name}/status")[1]
        assert [status["connector"]["state"], *(task["state"] for task in status["tasks"])] == list(states), status
        return status

    return eventually(f"{name} is {states}", current)


def test_a_clean_restart_repeats_nothing_and_a_kill_loses_nothing(tmp_path, cluster):
    given, copy = tmp_path / "in.txt", tmp_path / "out.txt"
    cluster.create_topic("lines")
    append(given, range(20_000))
    worker = Worker(tmp_path, cluster, [source(given, **{"batch.size": 50}), sink(copy)]).start()
    eventually("the copy begins", lambda: read(copy))
    assert worker.stop() == 0
    worker.start()
    eventually("the copy is complete", lambda: "ä19999" in read(copy))
    assert read(copy) == expected(20_000)

    append(given, range(20_000, 40_000))
    eventually("the copy continues", lambda: len(read(copy)) > 20_000)
    worker.kill()
    worker.start()
    eventually("all lines have arrived", lambda: set(read(copy)) >= set(expected(40_000)))
    assert len(cluster.consume("lines")) <= 40_050

    given.write_text("")
    eventually("the status has the cut", lambda: "ends before" in worker.tasks("in")[0].get("trace", ""))


def test_an_outage_of_the_brokers_repeats_nothing(tmp_path, cluster):
    given, copy = tmp_path / "in.txt", tmp_path / "out.txt"
    cluster.create_topic("lines")
    append(given, range(10))
    short = {"consumer.request.timeout.ms": 1000, "producer.request.timeout.ms": 1000}
    worker = Worker(tmp_path, cluster, [source(given), sink(copy)], short).start()
    eventually("the copy is complete", lambda: len(read(copy)) == 10)
    prometheus = Prometheus(tmp_path, cluster.http).start()
    prometheus.wait_until_resolved({"KlammAllBrokersDown"})
    cluster.nodes[0].stop()
    append(given, range(10, 20))
    eventually("the status shows the outage", lambda: "trace" in worker.tasks("out")[0])
    prometheus.wait_for_alerts("KlammAllBrokersDown")
    expect_alerts([worker.url], "KlammConnectorFailing")
    cluster.start()
    eventually("the copy is complete", lambda: set(read(copy)) == set(expected(20)))
    assert [record.value().decode() for record in cluster.consume("lines")] == expected(20)
    eventually("the status is clean", lambda: "trace" not in worker.tasks("out")[0])


def test_the_rest_api_controls_connectors_and_their_offsets(tmp_path, cluster):
    given, copy, [port] = tmp_path / "in.txt", tmp_path / "out.txt", ports(1)
    given.write_text("a\nb\n")
    worker = Worker(tmp_path, cluster, settings={"klamm.metrics.listener": f"127.0.0.1:{port}"}).start()
    call = worker.call
    creation = {"topic.creation.default.partitions": 1, "topic.creation.default.replication.factor": -1}
    new = {"name": "in", "config": source(given, **creation), "initial_state": "STOPPED"}
    assert [call("POST", "/connectors", new)[0] for _ in range(2)] == [201, 409]
    await_states(worker, "in", "STOPPED")
    offsets = {"offsets": [{"partition": {"filename": str(given)}, "offset": {"position": 2}}]}
    assert call("PATCH", "/connectors/in/offsets", offsets)[0] == 200
    assert call("GET", "/connectors/in/offsets") == (200, offsets)
    assert call("PUT", "/connectors/in/resume")[0] == 202
    assert call("DELETE", "/connectors/in/offsets")[0] == 400

    by_pattern = sink(copy, topics="", **{"topics.regex": "li.*"})
    assert call("PUT", "/connectors/out/config", by_pattern)[0] == 201
    eventually("the line after the offset arrives", lambda: read(copy) == ["b"])
    eventually("the topic is known", lambda: call("GET", "/connectors/out/topics")[1] == {"out": {"topics": ["lines"]}})
    sample = 'kafka_connect_sink_task_sink_record_send_total{connector="out",task="0"} 1\n'
    eventually("the metrics count it", lambda: sample in http("GET", f"http://127.0.0.1:{port}/metrics")[1])
    assert http("GET", f"http://127.0.0.1:{port}/connectors")[0] == 404
    assert call("PUT", "/connectors/out/pause")[0] == 202
    await_states(worker, "out", "PAUSED", "PAUSED")
    assert call("PUT", "/connectors/out/stop")[0] == 204
    await_states(worker, "out", "STOPPED")
    place = {"kafka_topic": "lines", "kafka_partition": 0}
    assert call("GET", "/connectors/out/offsets")[1]["offsets"] == [{"partition": place, "offset": {"kafka_offset": 1}}]
    assert call("PATCH", "/connectors/out/offsets", {"offsets": [{"partition": place, "offset": None}]})[0] == 200
    assert call("GET", "/connectors/out/offsets")[1] == {"offsets": []}
    assert call("DELETE", "/connectors/out/offsets")[0] == 200
    call("PUT", "/connectors/out/resume")
    eventually("the sink begins again", lambda: read(copy) == ["b", "b"])

    status, body = call("PATCH", "/connectors/in/config", {"topic": None, "batch.size": "x"})
    assert (status, body["message"].count("\n")) == (400, 2)
    body = call("PUT", "/connector-plugins/FileStreamSource/config/validate", source(given, topic=""))[1]
    assert [one["value"]["name"] for one in body["configs"] if one["value"]["errors"]] == ["topic"]
    assert call("PUT", "/admin/loggers/klamm_worker", {"level": "DEBUG"}) == (200, ["klamm_worker"])
    assert http("POST", f"{worker.url}/connectors", new, {"Content-Type": "text/plain"})[0] == 415
    assert [call("DELETE", "/connectors/in")[0] for _ in range(2)] == [204, 404]
    assert list(call("GET", "/connectors?expand=status&expand=info")[1]) == ["out"]


def test_a_bad_record_fails_the_task_or_becomes_a_dead_letter(tmp_path, cluster):
    copy = tmp_path / "out.txt"
    cluster.create_topic("lines")
    cluster.produce("lines", [b"1", {"value": b"{", "headers": {"own": b"x"}}, b"3"])
    plain_json = {"value.converter": "JsonConverter", "value.converter.schemas.enable": False}
    worker = Worker(tmp_path, cluster, [sink(copy, **plain_json)]).start()
    assert "offset 1 of lines-0" in await_states(worker, "out", "RUNNING", "FAILED")["tasks"][0]["trace"]
    status, plan = worker.call("POST", "/connectors/out/restart?includeTasks=true&onlyFailed=true")
    assert (status, plan["connector"]["state"], plan["tasks"][0]["state"]) == (202, "RUNNING", "RESTARTING")
    eventually("the task fails again", lambda: worker.output().count("the job has failed") == 2)
    assert read(copy) == ["1"]

    tolerant = {"errors.tolerance": "all", "errors.deadletterqueue.topic.name": "dead"}
    tolerant["errors.deadletterqueue.context.headers.enable"] = True
    assert worker.call("PATCH", "/connectors/out/config", tolerant)[0] == 200
    eventually("the sink passes the record", lambda: read(copy) == ["1", "3"])
    [letter] = cluster.consume("dead")
    headers = dict(letter.headers())
    found = [letter.value(), *(headers[name] for name in ("own", "__connect.errors.offset", "__connect.errors.stage"))]
    assert found == [b"{", b"x", b"1", b"VALUE_CONVERTER"]


def test_errors_retry_timeout_ends_the_wait_for_a_registry(tmp_path, cluster):
    [port] = ports(1)
    cluster.create_topic("lines")
    cluster.produce("lines", [b"\0\0\0\0\1a"])
    more = {"value.converter": "AvroConverter", "value.converter.schema.registry.url": f"http://127.0.0.1:{port}"}
    more |= {"errors.retry.timeout": 200, "errors.deadletterqueue.topic.name": "dead"}
    worker = Worker(tmp_path, cluster, [sink(tmp_path / "out.txt", **more)]).start()

    assert "errors.retry.timeout has passed" in await_states(worker, "out", "RUNNING", "FAILED")["tasks"][0]["trace"]
    assert not cluster.consume("dead")


def test_an_outage_of_the_registry_skips_no_record(tmp_path, cluster):
    [port] = ports(1)
    cluster.create_topic("lines")
    cluster.produce("lines", [b"\0\0\0\0\1a"])
    more = {"value.converter": "AvroConverter", "value.converter.schema.registry.url": f"http://127.0.0.1:{port}"}
    more |= {"errors.retry.timeout": 1, "errors.tolerance": "all"}
    worker = Worker(tmp_path, cluster, [sink(tmp_path / "out.txt", **more)]).start()

    def retries():
        lines = worker.call("GET", "/metrics")[1].splitlines()
        return sum(float(line.split()[-1]) for line in lines if "total_retries{" in line)

    eventually("the task outlasts the timeout", lambda: retries() >= 4)
    expect_alerts([worker.url], "KlammConnectorFailing")
    assert "registry" in await_states(worker, "out", "RUNNING", "RUNNING")["tasks"][0]["trace"]
    assert "a rejected record is skipped" not in worker.output()


def test_no_field_or_setting_is_dropped_in_silence(tmp_path, cluster):
    worker = Worker(tmp_path, cluster, settings={"admin.listeners": "", "rest.port": 1}).start()
    assert "rest.port: is unknown" in worker.output()
    assert worker.call("GET", "/admin/loggers")[0] == 404

    lacking = "consumer.override.partition.assignment.strategy"
    config = sink(tmp_path / "out.txt", **{"errors.tolerence": "all", lacking: "com.example.Mine"})
    warnings = worker.call("PUT", "/connector-plugins/FileStreamSink/config/validate", config)[1]["warnings"]
    assert [line.split(":")[0] for line in warnings] == ["errors.tolerence", lacking]
    status, body = worker.call("POST", "/connectors", {"name": "out", "config": config, "initialState": "STOPPED"})
    assert status == 400 and "initialState" in body["message"]
    assert worker.call("POST", "/connectors", {"name": "out", "config": config, "initial_state": "STOPPED"})[0] == 201
    assert all(line in worker.output() for line in warnings)

    change = {"partition": {"kafka_topic": "lines", "kafka_partition": 0}, "ofset": {"kafka_offset": 1}}
    status, body = worker.call("PATCH", "/connectors/out/offsets", {"offsets": [change]})
    assert status == 400 and "ofset" in body["message"]


def test_the_check_reports_all_files_and_tells_when_they_need_java(tmp_path, cluster):
    def check(connector, settings):
        files = Worker(tmp_path, cluster, [connector], settings).files
        result = subprocess.run([program("klamm-worker"), "--check", *files], capture_output=True, text=True)
        return result.returncode, result.stderr.count(": error: ")

    assert check(sink("out.txt"), {}) == (0, 0)
    assert check(sink("out.txt", topics=""), {"offset.storage.file.filename": tmp_path / "no" / "offsets"}) == (2, 2)
    assert check(sink("out.txt", **{"connector.class": "org.example.Other"}), {}) == (3, 1)
    assert check(sink("out.txt"), {"rest.extension.classes": "org.example.Login"}) == (3, 1)
    assert check(sink("out.txt", **{"connector.class": '"FileStreamSink"'}), {}) == (2, 1)
    assert check(sink("out.txt", **{"consumer.override.auto.offset.reset": "by_duration:PT1H"}), {}) == (3, 1)
    (tmp_path / "offsets").write_text("notes")
    assert check(sink("out.txt"), {}) == (2, 1)
