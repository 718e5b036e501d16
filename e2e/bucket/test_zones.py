"""Three brokers in three zones: follower fetching, and replication through a bucket (docs/guides/cross-zone.md)."""

import collections
import os
import re
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import pytest
from buckets import metric, stop, values
from confluent_kafka import OFFSET_END, Consumer, Producer, TopicPartition
from confluent_kafka.admin import NewTopic
from far_store import far_store
from harness.faults import paused
from harness.klamm import Cluster, Worker, klamm
from harness.nodes import in_own_rack, rack_of
from harness.processes import eventually, http, ports
from harness.prometheus import Prometheus
from harness.servers import Seaweed
from word_count import counts, start_count, write_words

MIB = 1 << 20
TRANSPORT = "klamm.replication.transport"
EVEN_SMALL_RESPONSES = {"klamm.replication.bucket.min.bytes": 1}
ALERT = "KlammReplicationBucketUnused"

# Each broker leads two partitions.
REPLICAS = [[1, 2, 3], [2, 3, 1], [3, 1, 2]] * 2

# Amazon's list prices in USD: for a GB between zones, and for a request.
PRICES = {"GB": 0.02, "PUT": 0.005 / 1000, "GET": 0.0004 / 1000}
MONTH_SECONDS = 730 * 3600


def zoned(folder, bucket=None, env=None, settings=None, kind="klamm"):
    own = {"min.insync.replicas": 2} | ({"klamm.replication.bucket.url": bucket} if bucket else {})
    cluster = Cluster(folder, 3, own | (settings or {}), kind, env=env)
    for node in cluster.nodes:
        node.add_settings(in_own_rack(node.number))
    return cluster


def ready_bucket(seaweed, name):
    """SeaweedFS creates a bucket's volumes at its first object, which takes longer than brokers wait."""
    url = seaweed.create_bucket(name)
    seaweed.client().put_object(Bucket=name, Key="first", Body=bytes(MIB))
    return url


def create(cluster, name, config=None, replicas=REPLICAS):
    admin = cluster.admin()
    topic = NewTopic(name, len(replicas), replica_assignment=replicas, config=config or {})
    admin.create_topics([topic])[name].result()


def set_transport(cluster, topic, transport):
    klamm("topics", "alter", topic, "-c", f"{TRANSPORT}={transport}", "--bootstrap", cluster.bootstrap)


def cross_rack(pages, topic):
    """The bytes by their receiver."""
    found = collections.Counter()
    for page in pages:
        pattern = rf'^klamm_topic_cross_rack_bytes_total{{topic="{topic}",to="(.*)"}} (\d+)$'
        for receiver, count in re.findall(pattern, http("GET", f"{page}/metrics")[1], re.MULTILINE):
            found[receiver] += int(count)
    return found


def total(cluster, name):
    return sum(metric(page, name) for page in cluster.http)


def wait_until_more(cluster, topic, receiver, count=1):
    before = cross_rack(cluster.http, topic)[receiver]
    eventually(f"records go to a {receiver}", lambda: cross_rack(cluster.http, topic)[receiver] >= before + count)


@contextmanager
def in_threads(*tasks):
    """Each task gets an event at which it must end."""
    stopped = threading.Event()
    with ThreadPoolExecutor(len(tasks)) as threads:
        running = [threads.submit(task, stopped) for task in tasks]
        try:
            yield
        finally:
            stopped.set()
    for task in running:
        task.result()


class Load:
    """A producer with the settings of the guide."""

    def __init__(self, cluster, topic, bytes_per_second):
        self.settings = cluster.client_settings() | {"enable.idempotence": True, "batch.size": MIB, "linger.ms": 100}
        self.topic = topic
        self.value = os.urandom(32 << 10)
        self.rate = bytes_per_second / len(self.value)
        self.latencies = []
        self.errors = []

    def report(self, error, record):
        if error:
            self.errors.append(error)
        else:
            self.latencies.append(record.latency())

    def __call__(self, stopped):
        producer = Producer(self.settings)
        began = time.monotonic()
        sent = 0
        while not stopped.is_set():
            while sent < (time.monotonic() - began) * self.rate:
                producer.produce(self.topic, self.value, partition=sent % len(REPLICAS), on_delivery=self.report)
                sent += 1
            producer.poll(0.01)

        assert producer.flush(120) == 0 and not self.errors, self.errors[:3]


def consumer(cluster, topic, rack):
    def read(stopped):
        settings = {"group.id": "unused", "enable.auto.commit": False, "client.rack": rack}
        reader = Consumer(cluster.client_settings() | settings)
        reader.assign([TopicPartition(topic, index, OFFSET_END) for index in range(len(REPLICAS))])
        while not stopped.is_set():
            assert not any(record.error() for record in reader.consume(100, 0.1))
        reader.close()

    return read


def sent_by_listeners(listeners):
    """The kernel's count for the open connections of these ports, in both directions."""
    selection = " or ".join(f"sport = :{port}" for port in listeners)
    output = subprocess.run(["ss", "-tinH", selection], capture_output=True, text=True, check=True).stdout
    return sum(map(int, re.findall(r"bytes_(?:acked|received):(\d+)", output)))


def stated_costs():
    guide = (Path(__file__).parents[2] / "docs/guides/cross-zone.md").read_text()
    rows = re.findall(r"^\| ([^|]+) \|((?: [\d,]+ \|){5})$", guide, re.MULTILINE)
    return [[int(cell.replace(",", "")) for cell in cells.split("|")[:-1]] for _, cells in rows]


@pytest.mark.long
def test_the_cost_table(tmp_path, seaweed):
    """The producer is in the first zone, and each zone has a consumer of all records."""
    with far_store(seaweed, latency=0.15) as far:
        cluster = zoned(tmp_path, ready_bucket(seaweed, "cost"), far.variables)
        listeners = ports(3)
        for node, port in zip(cluster.nodes, listeners, strict=True):
            protocols = "PLAINTEXT:PLAINTEXT,REPLICAS:PLAINTEXT,CONTROLLER:PLAINTEXT"
            node.add_settings({"listener.security.protocol.map": protocols, "inter.broker.listener.name": "REPLICAS"})
            node.add_listeners(f"REPLICAS://127.0.0.1:{port}")
        cluster.start()

        def count(topic):
            crossed = cross_rack(cluster.http, topic)
            return collections.Counter(
                seconds=time.monotonic(),
                produced=total(cluster, "klamm_topic_received_bytes_total"),
                producers=sum(metric(page, "klamm_topic_received_bytes_total") for page in cluster.http[1:]),
                replication=sent_by_listeners(listeners),
                consumed=total(cluster, "klamm_topic_sent_bytes_total"),
                consumers=crossed["consumer"] + crossed["consumer_without_rack"] * 2 / 3,
                **far.methods,
            )

        def measure(topic, has_racks, config):
            create(cluster, topic, config)
            load = Load(cluster, topic, 10 * MIB)
            load.settings["enable.idempotence"] = False  # librdkafka's default, with more than one batch in flight
            readers = [consumer(cluster, topic, rack_of(zone) if has_racks else "") for zone in (1, 2, 3)]

            with in_threads(load, *readers):
                eventually("the load is steady", lambda: len(load.latencies) > 5 * load.rate)
                load.latencies.clear()
                before = count(topic)
                eventually("the load has run for 20 s", lambda: len(load.latencies) > 20 * load.rate)
                counted = count(topic) - before

            assert 2.8 < counted["consumed"] / counted["produced"] < 3.2
            p99 = sorted(load.latencies)[len(load.latencies) * 99 // 100]
            print(f"{topic}: p99 {p99:.2f} s with linger.ms=100; {dict(counted)}")
            return counted

        rows = [
            measure("leaders", False, {}),
            measure("followers", True, {}),
            measure("bucket", True, {TRANSPORT: "bucket"}),
        ]
        eventually("the bucket is empty", lambda: not seaweed.keys("cost", "transit/"))

    last = rows[-1]
    share = (last["replication"] + last["consumers"]) / (2 * last["produced"] + last["consumed"])
    print(f"{share:.2%} have crossed zones, with {last['PUT'] / last['seconds']:.1f} puts a second")
    assert last["replication"] < 0.05 * 2 * last["produced"] and share < 0.05
    assert last["PUT"] <= 30 * last["seconds"]

    for counted, stated in zip(rows, stated_costs(), strict=True):
        traffic = [counted[part] / 2**30 * PRICES["GB"] for part in ("producers", "replication", "consumers")]
        requests = sum(counted[method] * PRICES[method] for method in ("PUT", "GET"))
        monthly = [round(cost * MONTH_SECONDS / counted["seconds"]) for cost in [*traffic, requests]]

        print(monthly, sum(monthly))
        assert stated[-1] == sum(stated[:-1])
        assert monthly == pytest.approx(stated[:-1], abs=0.1 * stated[-1])


def test_an_outage_of_the_bucket_costs_only_traffic(tmp_path):
    (tmp_path / "store").mkdir()
    store = Seaweed(tmp_path / "store").start()
    cluster = zoned(tmp_path / "cluster", ready_bucket(store, "outage"), store.variables, EVEN_SMALL_RESPONSES).start()
    create(cluster, "logs", {TRANSPORT: "bucket"})
    prometheus = Prometheus(tmp_path, cluster.http).start()
    load = Load(cluster, "logs", MIB)

    def wait_for_fallback():
        wait_until_more(cluster, "logs", "follower", 4 * MIB)
        prometheus.wait_for_alerts(ALERT)
        assert "requests fail" in klamm("doctor", "--bootstrap", cluster.bootstrap, check=False).stdout

    def wait_for_bucket():
        wait_until_more(cluster, "logs", "bucket", 4 * MIB)
        prometheus.wait_until_resolved({ALERT})

    with in_threads(load):
        wait_for_bucket()

        store.kill()
        wait_for_fallback()
        store.start()
        wait_for_bucket()

        with paused([store]):
            wait_for_fallback()
        wait_for_bucket()

    print(f"the longest wait for an acknowledgement was {max(load.latencies):.1f} s")
    assert cluster.count("logs") == len(load.latencies)
    assert total(cluster, "klamm_isr_shrinks_total") == 0
    assert "KlammProduceSlow" not in prometheus.labels("alertname", "max_over_time(ALERTS[1h])")
    eventually("the bucket is empty", lambda: not store.keys("outage", "transit/"))


def test_a_start_deletes_only_the_objects_of_that_broker(tmp_path):
    bucket = tmp_path / "bucket"
    bucket.mkdir()
    cluster = zoned(tmp_path / "cluster", bucket, settings=EVEN_SMALL_RESPONSES).start()
    create(cluster, "logs", {TRANSPORT: "bucket"})

    def objects():
        return {path for path in bucket.rglob("*") if path.is_file() and path.name != "lock"}

    with in_threads(Load(cluster, "logs", MIB)):
        own = eventually("broker 1 uploads", lambda: list(bucket.glob("transit/*/1")))[0]
    stop(cluster)
    assert not objects()

    foreign = {own.with_name("10") / "object", bucket / "transit/other-cluster/1/object", bucket / "notes"}
    for path in [*foreign, own / "left"]:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text("content")

    cluster.start()
    eventually("the broker has swept", lambda: not (own / "left").exists())
    assert objects() == foreign


def test_internal_topics_refuse_the_bucket(cluster):
    command = ["topics", "alter", "_schemas", "-c", f"{TRANSPORT}=bucket", "--bootstrap", cluster.bootstrap]
    http("POST", f"{cluster.registry}/subjects/any/versions", {"schema": '"string"'})

    assert "is not possible for the internal topic" in klamm(*command, check=False).stderr


def test_an_exactly_once_count_stays_exact_while_its_topics_switch(tmp_path, seaweed):
    with far_store(seaweed, latency=0.15) as far:
        cluster = zoned(tmp_path, ready_bucket(seaweed, "switch"), far.variables, EVEN_SMALL_RESPONSES).start()
        for topic in ("words", "counts"):
            cluster.create_topic(topic, 3)
        count = start_count(cluster)

        with in_threads(lambda stopped: write_words(cluster, stopped)):
            count.wait_until("the count runs", lambda: cluster.count("counts") > 100)
            topics = [name for name in cluster.admin().list_topics().topics if not name.startswith("_")]
            assert len(topics) > 2, "the application has topics of its own"

            for transport, receiver in [("bucket", "bucket"), ("direct", "follower")] * 2:
                for topic in topics:
                    set_transport(cluster, topic, transport)
                before = counts(cluster).total()
                wait_until_more(cluster, "counts", receiver, 5000)
                count.wait_until("the count goes on", lambda before=before: counts(cluster).total() > before + 300)

        def is_counted():
            return counts(cluster) == collections.Counter(values(cluster, "words"))

        count.wait_until("all words are counted", is_counted)


def test_apache_kafka_leads_and_follows_directly(tmp_path):
    cluster = zoned(tmp_path / "cluster", kind="kafka")
    kafka, *others = cluster.nodes
    for node in cluster.nodes:
        node.use("kafka", ["-Xmx384M", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"])
    cluster.start()

    # Kafka refuses a topic setting that it does not know, so the brokers get a default.
    (tmp_path / "bucket").mkdir()
    own = {"klamm.replication.bucket.url": tmp_path / "bucket", TRANSPORT: "bucket"} | EVEN_SMALL_RESPONSES
    for node in others:
        node.stop()
        node.use("klamm")
        node.add_settings(own | {"klamm.http.listener": cluster.http[node.number - 1].removeprefix("http://")})
        cluster.start()
    create(cluster, "mixed", {"min.insync.replicas": "3"})

    records = [{"value": b"%d" % number, "partition": number % len(REPLICAS)} for number in range(600)]
    cluster.produce("mixed", records)
    crossed = cross_rack(cluster.http[1:], "mixed")
    assert crossed["bucket"] > 0 and crossed["bucket"] == pytest.approx(crossed["follower"], rel=0.2)

    for index in range(len(REPLICAS)):
        logs = {(node.folder / f"data/mixed-{index}/{0:020}.log").read_bytes() for node in cluster.nodes}
        assert len(logs) == 1 and logs != {b""}
    assert sorted(map(int, values(cluster, "mixed"))) == list(range(600))
    assert kafka.is_running()


def test_a_sink_reads_in_its_own_zone(tmp_path):
    cluster = zoned(tmp_path / "cluster").start()
    create(cluster, "orders", replicas=[[1, 2, 3]])
    output = tmp_path / "orders.txt"
    sink = {"name": "sink", "connector.class": "FileStreamSink", "topics": "orders", "file": output}
    sink["value.converter"] = "org.apache.kafka.connect.storage.StringConverter"

    def copy(numbers):
        cluster.produce("orders", map(str, numbers))
        expected = [str(number) for number in range(numbers.stop)]
        eventually("the sink has all records", lambda: output.exists() and output.read_text().split() == expected)

    cluster.produce("orders", ["0"])
    Worker(tmp_path, cluster, [sink], {"consumer.client.rack": rack_of(3)}).start()
    copy(range(1, 100))
    assert [metric(page, "klamm_topic_sent_bytes_total") > 0 for page in cluster.http[1:]] == [False, True]
    assert set(cross_rack(cluster.http, "orders")) == {"follower"}

    cluster.nodes[2].kill()
    copy(range(100, 200))
