"""The export by OTLP from brokers of `klamm up`, and the permission for `klamm trace`."""
import atexit
import json
import os
import random
import re
import socket
import struct
import time
import urllib.request

from confluent_kafka import Producer

from collectors import GrpcCollector, HttpCollector, attributes
from tap import check, eventually, expect, run_all
from two_nodes import FOLDER, contains, free_ports, is_free, is_open, run, spawn, write

STAGES = ["network", "queue", "write", "fetch", "watermark", "answer"]
SPANS_OF_A_RECORD = 1 + len(STAGES)
PARENT = bytes(range(1, 9))


class Broker:
    def __init__(self, name, url, config):
        self.name, self.port = name, next(filter(is_free, random.sample(range(9700, 10000), 300)))
        spec = {
            "pools": [{"name": "brokers", "replicas": 1}],
            "listeners": [{"name": "plain", "port": self.port}],
            "metrics": {"otlp": {"endpoint": url}},
            "config": {"klamm.otlp.metrics.interval.ms": 300, "klamm.otlp.headers": "authorization=Bearer%20hidden", "message.max.bytes": 500_000} | config,
        }
        manifest = write(f"{name}.yaml", json.dumps({"apiVersion": "klamm.dev/v1alpha1", "kind": "Cluster", "metadata": {"name": name}, "spec": spec}))
        atexit.register(self.stop)
        run(f"klamm up --detach --data {name} -f {manifest} && klamm topics create orders -b localhost:{self.port}")
        self.http = json.loads((FOLDER / name / name / "klamm-up.json").read_text())["brokers"]["0"]["ports"]["http"]

    def stop(self):
        run(f"klamm down --data {self.name}")

    def log(self):
        return (FOLDER / self.name / self.name / "broker-0/broker.log").read_text()

    def metrics(self):
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://127.0.0.1:{self.http}/metrics") as page:
            return page.read().decode()

    def count(self, outcome, signal):
        return int(re.search(rf'^klamm_otlp_{outcome}_items_total{{signal="{signal}"}} (\d+)', self.metrics(), re.M)[1])

    def produce(self, flags, compression="none", value=b"value"):
        """Sends a record in a new trace for each value of `flags`. Returns the offsets by trace id."""
        producer = Producer({"bootstrap.servers": f"127.0.0.1:{self.port}", "broker.address.family": "v4", "compression.type": compression, "batch.size": 100_000})
        producer.list_topics("orders")
        offsets = {}
        for flag in flags:
            trace = os.urandom(16)
            headers = {"traceparent": f"00-{trace.hex()}-{PARENT.hex()}-{flag}"}
            producer.produce("orders", value, partition=0, headers=headers, on_delivery=lambda _, record, trace=trace: offsets.update({trace: record.offset()}))
        expect(0, producer.flush(60), "records without a response")
        return offsets


def spans_of(collector, trace):
    return {span.name: span for span in collector.items["traces"] if span.trace_id == trace}


def wait_for_spans(collector, trace):
    eventually("the spans arrive", lambda: len(spans_of(collector, trace)) == SPANS_OF_A_RECORD)
    return spans_of(collector, trace)


def add_checks(name, collector, config):
    broker = Broker(name, collector.url, config)

    @check(f"{name}: a record can be followed from its traceparent to its acknowledgement")
    def _():
        before = time.time_ns()
        offsets = broker.produce(["00", "malformed", "01"], "zstd", b"x" * 1000)
        after = time.time_ns()
        *others, trace = offsets
        spans = wait_for_spans(collector, trace)
        whole = spans.pop("produce orders")
        expect((PARENT, whole.SPAN_KIND_SERVER), (whole.parent_span_id, whole.kind))
        expect(offsets[trace], attributes(whole)["messaging.kafka.offset"])
        assert before - 2e6 < whole.start_time_unix_nano < whole.end_time_unix_nano < after + 2e6, whole
        expect({whole.span_id}, {span.parent_span_id for span in spans.values()})
        starts, ends = zip(*((spans[stage].start_time_unix_nano, spans[stage].end_time_unix_nano) for stage in STAGES))
        expect([whole.start_time_unix_nano, *ends], [*starts, whole.end_time_unix_nano], "the borders of the stages")
        expect([{}, {}], [spans_of(collector, other) for other in others])

    @check(f"{name}: the span of a refused batch has the error")
    def _():
        span = wait_for_spans(collector, *broker.produce(["01"], value=b"x" * 600_000))["produce orders"]
        expect((span.status.STATUS_CODE_ERROR, "MESSAGE_TOO_LARGE"), (span.status.code, attributes(span)["error.type"]))

    @check(f"{name}: the metrics equal those of /metrics")
    def _():
        for late in "klamm_disk_free_bytes", "klamm_disk_sync_duration_seconds":  # absent until their first sample
            eventually(f"{late} is measured", lambda late=late: late in broker.metrics())
        text, now = broker.metrics(), time.time_ns()
        rounds = lambda: {point.time_unix_nano for metric in collector.items["metrics"] for point in metric.gauge.data_points}
        eventually("later metrics arrive", lambda: sum(at > now for at in rounds()) >= 2)
        metrics = {metric.name: metric for metric in collector.items["metrics"]}
        kinds = {name: metric.WhichOneof("data").replace("sum", "counter") for name, metric in metrics.items()}
        expect(dict(re.findall(r"# TYPE (\w+) (\w+)", text)), kinds)
        durations, requests = metrics["klamm_request_duration_seconds"].histogram, metrics["klamm_requests"].sum
        duration, count = (next(point for point in data.data_points if attributes(point) == {"api": "Produce"}) for data in (durations, requests))
        contains(text, f'klamm_requests_total{{api="Produce"}} {count.as_double:.0f}\n')
        for index, bound in enumerate([*duration.explicit_bounds, "+Inf"]):
            contains(text, f'_bucket{{le="{bound}",api="Produce"}} {sum(duration.bucket_counts[:index + 1])}\n')
        expect(["klamm-broker", name], [collector.resource[key] for key in ("service.name", "klamm.cluster.name")])
        expect("Bearer hidden", collector.headers["authorization"])

    @check(f"{name}: spans are repeated after a temporary error, and counted as dropped after others")
    def _():
        collector.faults.append("unavailable")
        wait_for_spans(collector, *broker.produce(["01"]))
        for fault, dropped in ("invalid", SPANS_OF_A_RECORD), ("partial", SPANS_OF_A_RECORD + 2):
            collector.faults.append(fault)
            broker.produce(["01"])
            eventually(f"{dropped} spans are dropped", lambda: broker.count("dropped", "traces") == dropped)

    @check(f"{name}: producers go on while the collector hangs, and the queue is limited")
    def _():
        counts = lambda: [broker.count(outcome, "traces") for outcome in ("exported", "dropped")]
        before, records = sum(counts()), 15_000
        collector.is_answering.clear()
        try:
            expect(records, len(set(broker.produce(["01"] * records).values())), "acknowledged records")
            eventually("the queue overflows", lambda: "the queue for klamm.otlp.endpoint is full" in broker.log())
        finally:
            collector.is_answering.set()
        eventually("all spans are counted", lambda: sum(counts()) == before + records * SPANS_OF_A_RECORD)

    @check(f"{name}: the log arrives up to its last line, and has no header")
    def _():
        broker.stop()
        records = lambda: {record.body.string_value: record for record in collector.items["logs"]}
        eventually("the last line arrives", lambda: "stopped cleanly" in records())
        record = records()["listening"]
        expect((9, "INFO", True), (record.severity_number, record.severity_text, "address" in attributes(record)))
        assert "hidden" not in broker.log()


run("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=collector -addext subjectAltName=DNS:localhost -keyout key.pem -out trust.pem")
GRPC = GrpcCollector((FOLDER / "key.pem").read_bytes(), (FOLDER / "trust.pem").read_bytes())
add_checks("http", HttpCollector(), {})
add_checks("grpc", GRPC, {"klamm.otlp.protocol": "grpc", "klamm.otlp.trust.file": str(FOLDER / "trust.pem")})


@check("a broker serves with an absent collector, and with one whose certificate is unknown")
def _():
    for name, url, reason in ("absent", f"127.0.0.1:{free_ports(1)[0]}", "refused"), ("unknown", GRPC.url, "certificate"):
        broker = Broker(name, url, {"klamm.otlp.protocol": "grpc"})
        expect([0], list(broker.produce(["01"]).values()))
        eventually("metrics are dropped", lambda: broker.count("dropped", "metrics") > 0)
        broker.stop()
        expect(1, len(re.findall(f'endpoint fails signal="metrics".*{reason}', broker.log())), broker.log())


@check("the metrics of Java's producer and of librdkafka reach the collector, if a subscription matches them")
def _() -> None:
    collector = HttpCollector()
    broker = Broker("clients", collector.url, {})
    address = f"127.0.0.1:{broker.port}"
    subscription = "--name shop --metrics org.apache.kafka.producer. --interval 200 --match 'client_id=shop-.*'"
    run(f"kafka-client-metrics --bootstrap-server {address} --alter {subscription}")
    contains(run(f"kafka-client-metrics --bootstrap-server {address} --describe"), "interval.ms=200")
    settings = {"bootstrap.servers": address, "broker.address.family": "v4"}
    producers = [Producer(settings | {"client.id": name}) for name in ("other", "shop-c")]
    java = "--topic orders --num-records 10000 --record-size 1 --throughput 10 --command-property client.id=shop-java"
    process = spawn("java", "kafka-producer-perf-test", "--bootstrap-server", address, *java.split())

    def pushed() -> dict[str, tuple[str, str, bool]]:
        for producer in producers:
            producer.produce("orders", b"value")
            producer.flush(60)
        return {
            one["client_id"]: (one["client_software_name"], one["principal"], is_selected(names))
            for one, names in collector.metric_names if "client_id" in one
        }

    def is_selected(names: list[str]) -> bool:
        return bool(names) and all(name.startswith("org.apache.kafka.producer.") for name in names)

    eventually("both clients push", lambda: len(pushed()) >= 2)
    process.kill()
    software = {"shop-c": "confluent-kafka-python", "shop-java": "apache-kafka-java"}
    expect({client: (name, "User:ANONYMOUS", True) for client, name in software.items()}, pushed())
    broker.stop()


@check("kafka-configs changes the level of a logger in a running broker")
def _() -> None:
    broker = Broker("loggers", HttpCollector().url, {})
    tool = f"kafka-configs --bootstrap-server 127.0.0.1:{broker.port} --broker-logger 0"
    assert "DEBUG" not in broker.log()
    run(f"{tool} --alter --add-config klamm_net=DEBUG")
    contains(run(f"{tool} --describe"), "klamm_net=DEBUG")
    with socket.create_connection(("127.0.0.1", broker.port)) as connection:
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))  # closes it with a reset
    eventually("the reset is logged", lambda: re.search("DEBUG.*klamm_net", broker.log()))
    run(f"{tool} --alter --delete-config klamm_net")
    contains(run(f"{tool} --describe"), "klamm_net=INFO")
    broker.stop()


@check("klamm trace needs a permission")
def _():
    port, = free_ports(1)
    authorizer = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"
    config = write("closed.properties", "node.id=1", f"log.dirs={FOLDER}/closed", f"listeners=PLAINTEXT://127.0.0.1:{port}", authorizer)
    run(f"klamm-broker format --config {config}")
    spawn("node-closed", "klamm-broker", "--config", config)
    eventually("the broker listens", lambda: is_open(port))
    contains(run(f"klamm trace -b 127.0.0.1:{port}", succeeds=False), "CLUSTER_AUTHORIZATION_FAILED")


run_all()
