"""Counts the requests for each row of the manual's cost table, with default settings and 80 ms of latency."""

import base64
import re
import time
from pathlib import Path

import pytest
from buckets import backup_age, configure, reader, segments, stop, wait_for_backup
from confluent_kafka import Producer, TopicCollection
from harness.klamm import Cluster
from harness.processes import eventually
from mock_s3 import MockS3

KIB = 1 << 10
MIB = 1 << 20
VALUE = bytes(16 * KIB)

# The archive interval, and the round in which it ends.
CYCLE_SECONDS = 610


def stated(row):
    """The puts, lists and gets in the row that begins with this text."""
    manual = (Path(__file__).parents[2] / "docs/reference/backup.md").read_text()
    [cells] = re.findall(rf"^\| {row}[^|]*\|(.*)\|$", manual, re.MULTILINE)
    return [float(cell.strip() or 0) for cell in cells.split("|")]


class Meter:
    def __init__(self, folder, s3):
        self.s3 = s3
        self.cluster = Cluster(folder, settings={"klamm.bucket.url": s3.url}, env=s3.env).start()
        self.file = folder / "node-1/broker.properties"
        self.defaults = self.file.read_text()
        self.folders = {}
        self.rates = {}
        self.requests = []
        self.mismatches = []

    def restart(self, settings):
        """The other settings have their defaults again."""
        stop(self.cluster)
        self.s3.requests.clear()
        self.file.write_text(self.defaults)
        configure(self.cluster, settings).start()

    def add_topic(self, name, partitions, bytes_per_second, config=None):
        self.cluster.create_topic(name, partitions, config)
        self.cluster.produce(name, [{"value": VALUE, "partition": index} for index in range(partitions)])
        self.rates |= {(name, index): bytes_per_second for index in range(partitions)}

        admin = self.cluster.admin()
        topic_id = admin.describe_topics(TopicCollection([name]))[name].result().topic_id
        self.folders[name] = base64.urlsafe_b64decode(f"{topic_id}==").hex()

    def run(self, warm_up, seconds):
        """Produces at a steady rate, and keeps the requests after the warm-up."""
        wait_for_backup(self.cluster)
        producer = Producer(self.cluster.client_settings() | {"linger.ms": 100})
        began = time.monotonic()

        for second in range(warm_up + seconds):
            if second == warm_up:
                self.s3.requests.clear()
            for (topic, partition), rate in self.rates.items():
                for _ in range(second * rate // len(VALUE), (second + 1) * rate // len(VALUE)):
                    producer.produce(topic, VALUE, partition=partition)
            assert producer.flush(120) == 0
            time.sleep(max(0, began + second + 1 - time.monotonic()))

        self.requests = list(self.s3.requests)
        assert backup_age(self.cluster) < 60

    def take(self, pattern):
        """Counts the puts, lists and gets that match and that no earlier call has counted."""
        found = [one.method for one in self.requests if re.search(pattern, f"{one.method} {one.key}")]
        self.requests = [one for one in self.requests if not re.search(pattern, f"{one.method} {one.key}")]
        return [found.count(method) for method in ("PUT", "LIST", "GET")]

    def compare(self, counts, rows):
        """`rows` says how often each row applies. Requests are weighted by Amazon's prices."""
        expected = [sum(stated(row)[column] * times for row, times in rows.items()) for column in range(3)]
        prices = [1, 1, 0.08]
        error = sum(price * abs(a - b) for price, a, b in zip(prices, counts, expected, strict=True))
        total = sum(price * count for price, count in zip(prices, expected, strict=True))

        line = f"{' + '.join(rows)}: counted {counts}, stated {[round(count, 1) for count in expected]}"
        print(line)
        if not total or error > total / 4:
            self.mismatches.append(line)


@pytest.fixture
def meter(tmp_path):
    with MockS3(latency=0.08) as s3:
        yield Meter(tmp_path, s3)


@pytest.mark.long
def test_the_cost_of_an_idle_cluster(meter):
    meter.run(15, 100)

    meter.compare(meter.take(""), {"an idle cluster": 100 / 3600})
    assert not meter.mismatches


@pytest.mark.long
def test_the_cost_of_high_throughput(meter):
    meter.add_topic("wide", 45, 256 * KIB)
    meter.add_topic("fast", 1, 3 * MIB)
    meter.run(15, 60)

    hours = 60 / 3600
    meter.compare(meter.take("PUT .*journal$"), {"each further 32 MiB": 6 * 4})  # 112 MiB in each of six rounds
    meter.compare(meter.take(meter.folders["fast"]), {"each partition above": hours, "each further 16 MiB": 6})
    meter.compare(meter.take("(entry|point|identity|metadata)$"), {"a cluster with new records": hours})
    assert meter.take(meter.folders["wide"])[0] == 0
    assert not meter.mismatches


@pytest.mark.long
def test_the_cost_of_a_whole_archive_interval(meter):
    tiered = {"remote.storage.enable": "true", "segment.bytes": 16 * MIB, "local.retention.bytes": 1}

    # A run with a short interval leaves partitions that have nothing more to upload.
    meter.add_topic("idle", 20, 0)
    meter.restart({"klamm.bucket.archive.interval.ms": 1000, "klamm.backup.interval.ms": 500})
    eventually("they are uploaded", lambda: len(meter.s3.keys(".records")) >= 20)
    wait_for_backup(meter.cluster)
    meter.restart({})

    meter.add_topic("slow", 10, KIB)
    meter.add_topic("usual", 5, 100 * MIB // 3000)
    meter.add_topic("medium", 1, 230 * KIB)
    meter.add_topic("tiered", 1, 512 * KIB, tiered)
    meter.add_topic("expiring", 1, 512 * KIB, tiered | {"retention.bytes": 96 * MIB, "local.retention.bytes": -2})

    meter.run(40, CYCLE_SECONDS)
    hours = CYCLE_SECONDS / 3600
    folders = meter.folders

    # Each round of these two topics is an object of 5 MiB.
    remote_mib = segments(meter.cluster, "tiered")[0] * len(VALUE) / MIB
    expired_mib = reader(meter.cluster, "expiring").poll(120).offset() * len(VALUE) / MIB

    # The leader change ends with a sweep, and a few partitions may have had their daily scrub.
    scrubs = meter.take("LIST cluster/topics/")[1] - len(meter.rates)
    puts, _, gets = meter.take(folders["idle"])
    assert puts == 0 and scrubs <= 4 and gets <= 3 * 4

    meter.compare(meter.take(folders["slow"]), {"each partition below": 10 * hours})
    meter.compare(meter.take(folders["usual"]), {"each partition below": 5 * hours})
    meter.compare(meter.take(f"PUT .*{folders['medium']}"), {"each 64 MiB": 2})
    meter.compare(meter.take(f"GET .*{folders['tiered']}"), {"each tiered object": remote_mib / 5})
    meter.compare(meter.take(folders["tiered"]), {"each partition above": hours})

    # An upload writes an object and the manifest. The other puts are for retention, in steps of three objects.
    uploads = meter.take(f"PUT .*{folders['expiring']}.*records$")[0]
    others = meter.take(f"PUT .*{folders['expiring']}")[0]
    meter.compare([others - uploads, 0, 0], {"each step of retention": expired_mib / 15})

    meter.take("cluster/topics/")
    meter.compare(meter.take(r"PUT .*journal$|LIST .*history/\d"), {"each broker": hours})
    meter.compare(meter.take(""), {"a cluster with new records": hours})

    blocks = 2 * remote_mib  # each second is a batch of a little over half a MiB, so no two share a block
    meter.s3.requests.clear()
    meter.cluster.consume("tiered")
    meter.requests = list(meter.s3.requests)
    meter.compare(meter.take(f"GET .*{folders['tiered']}"), {"each block": blocks, "each object that": remote_mib / 5})
    assert not meter.mismatches


@pytest.mark.long
def test_the_cost_of_a_scrub_and_of_a_leader_change(tmp_path):
    """These are counted for each event, so only here the intervals are shorter than the defaults."""
    settings = {"klamm.backup.interval.ms": 500, "klamm.bucket.archive.interval.ms": 1000}
    with MockS3(latency=0.08) as s3:
        meter = Meter(tmp_path, s3)
        meter.add_topic("idle", 5, 0)

        meter.restart(settings | {"klamm.bucket.scrub.interval.ms": 5000})
        meter.run(10, 30)
        meter.compare(meter.take("cluster/topics/"), {"each scrub": 5 * 6, "each object that": 5 * 6})

        meter.restart(settings | {"klamm.bucket.scrub.interval.ms": 10**12})
        sweep = rf"{meter.folders['idle']}/\d/$"
        eventually("the leaders have swept", lambda: sum(bool(re.search(sweep, one.key)) for one in s3.requests) >= 5)
        meter.requests = list(s3.requests)
        meter.compare(meter.take("cluster/topics/"), {"each leader change": 5})
        assert not meter.mismatches
