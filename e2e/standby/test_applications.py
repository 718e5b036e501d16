"""Kafka Streams, Spark and a plain group move to a promoted cluster."""

import collections
import json
import os
import subprocess
from pathlib import Path

import pytest
from background import read_words, running, write_words
from buckets import metric
from confluent_kafka import Producer
from harness import eventually, http, install
from secured_kafka import SMALL_JVM, SecuredKafka
from standbys import command, pair, problems, records, values, wait_for_problem, wait_until_equal
from word_count import counts, start_count

pytestmark = pytest.mark.long

HISTORY_BYTES = 2_000_000


def sent_bytes(cluster, topic):
    start = f'klamm_topic_sent_bytes_total{{topic="{topic}"}} '
    lines = [line for page in cluster.http for line in http("GET", f"{page}/metrics")[1].splitlines()]
    return sum(float(line.removeprefix(start)) for line in lines if line.startswith(start))


def wait_for_counts(count, cluster, more):
    wanted = counts(cluster).total() + more
    count.wait_until("the application counts", lambda: cluster.count("counts") >= wanted)
    count.wait_until("its counts are committed", lambda: counts(cluster).total() >= wanted)


def check_counts(count, cluster, written):
    count.wait_until("all words are counted", lambda: counts(cluster).total() >= len(written))
    count.stop()
    assert counts(cluster) == collections.Counter(word for *_, word in written)
    assert [(one[0], one[1], one[4]) for one in records(cluster, "words")] == sorted(written)


def test_a_switchover_and_a_switch_back_lose_and_repeat_nothing(tmp_path):
    west, east = pair(tmp_path, 3)
    for topic in ("words", "counts"):
        west.create_topic(topic, 3)
    producer = Producer(west.client_settings())
    for _ in range(200):  # only the standbys read these small batches
        producer.produce("orders", os.urandom(HISTORY_BYTES // 200))
        assert producer.flush(60) == 0
    written = []
    seen = []

    for old, new in [(west, east), (east, west)]:
        count = start_count(old, tmp_path / "state")
        with running(write_words, old, written) as writer:
            with running(read_words, old, seen):
                wait_for_counts(count, old, 500)
                wanted = len(seen) + 50
                eventually("the group reads", lambda wanted=wanted: len(seen) > wanted)

            # After the kill, the promotion must wait for the timeout of the open transactions.
            count.stop() if old is west else count.kill()
            command(old, "demote")
            writer.result(120)
        command(new, "promote")
        assert counts(new).total() < len(written) and len(seen) < len(written), "nothing is left for the new cluster"

    count = start_count(west, tmp_path / "state")
    with running(read_words, west, seen):
        with running(write_words, west, written):
            wait_for_counts(count, west, 500)
        check_counts(count, west, written)
        eventually("the group has read all", lambda: len(seen) >= len(written))
    assert sorted(seen) == sorted(written)

    for topic in ("words", "counts"):
        wait_until_equal(west, east, topic)
    # Each change of a leader compares the last batch again, so the bytes cannot be exact.
    assert HISTORY_BYTES < sent_bytes(west, "orders") + sent_bytes(east, "orders") < 1.2 * HISTORY_BYTES
    assert records(east, "orders") == records(west, "orders")
    eventually("neither has a problem", lambda: problems(west) + problems(east) == "")


def test_kafka_streams_moves_from_kafka(tmp_path):
    source = SecuredKafka(tmp_path / "source")
    for topic in ("words", "counts"):
        source.create_topic(topic, 3)
    standby = source.start_standby(tmp_path / "standby")
    written = []

    count = start_count(source)
    with running(write_words, source, written):
        wait_for_counts(count, source, 500)
        count.kill()
    source.promote(standby)
    assert 0 < counts(standby).total() == counts(source).total() < len(written)
    source.kill()

    count = start_count(standby)  # without its local state
    with running(write_words, standby, written):
        wait_for_counts(count, standby, 500)
    check_counts(count, standby, written)


@pytest.fixture
def spark(tmp_path):
    """Returns a function that continues the job of a topic to its end, and returns all its output."""
    python, jars = install.spark_with_kafka()
    path = ":".join(map(str, jars.glob("*.jar")))
    options = f"--master local[1] --driver-memory 512m --driver-class-path {path}"
    env = {"PYSPARK_SUBMIT_ARGS": f"{options} --driver-java-options '{' '.join(SMALL_JVM[1:])}' pyspark-shell"}
    env |= install.spark_variables()
    program = [python / "bin/python", Path(__file__).with_name("spark_job.py")]
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}

    with subprocess.Popen(program, env=os.environ | env, cwd=tmp_path, **pipes) as job:

        def run(cluster, topic):
            print(cluster.bootstrap, topic, tmp_path / topic, file=job.stdin, flush=True)
            line = next(line for line in job.stdout if line.startswith("output:"))
            return sorted(map(int, line.split()[1:]))

        yield run


def produce(cluster, topic, numbers):
    cluster.produce(topic, [{"value": str(number), "partition": number % 2} for number in numbers])


def delete_batches_beyond(fork, topic, folder):
    """The steps of docs/guides/standby.md."""
    for file in (folder / "checkpoint/offsets").glob("[0-9]*"):
        _, metadata, offsets = file.read_text().splitlines()
        if all(offset <= fork["ends"][int(index)] for index, offset in json.loads(offsets)[topic].items()):
            continue

        assert json.loads(metadata)["batchTimestampMs"] > fork["complete_until_millis"]
        for part in ("checkpoint/offsets", "checkpoint/commits", "output/_spark_metadata"):
            for name in (file.name, f".{file.name}.crc"):
                (folder / part / name).unlink()


def test_spark_continues_its_checkpoint_after_a_promotion_and_a_failover(tmp_path, spark):
    source = SecuredKafka(tmp_path / "source")
    standby = source.start_standby(tmp_path / "standby")
    for topic in ("planned", "lost"):
        source.create_topic(topic, 2)
        produce(source, topic, range(10))
        assert spark(source, topic) == [*range(10)]
        produce(source, topic, range(10, 20))

    source.promote(standby, "planned")
    produce(standby, "planned", range(20, 30))
    assert spark(standby, "planned") == [*range(30)]

    wait_until_equal(source, standby, "lost")
    source.run("acls", "add", "--deny-principal", "dr", "--topic", "lost", "--operation=Read")
    wait_for_problem(standby, "TOPIC_AUTHORIZATION_FAILED")
    produce(source, "lost", range(20, 30))
    assert spark(source, "lost") == [*range(30)]
    source.kill()

    [topic] = command(standby, "failover", "lost", "--execute")["topics"]
    assert topic["fork"]["ends"] == [10, 10]
    produce(standby, "lost", range(100, 120))
    delete_batches_beyond(topic["fork"], "lost", tmp_path / "lost")
    assert spark(standby, "lost") == [*range(20), *range(100, 120)]


def test_an_unclean_election_in_kafka_stops_the_partition(tmp_path):
    source = SecuredKafka(tmp_path / "source", 3, {"unclean.leader.election.interval.ms": 1000})
    source.create_topic("orders", config={"unclean.leader.election.enable": "true", "min.insync.replicas": 1})
    source.run("cluster", "reassign", "orders", "--to", "1,2", "--execute")
    source.produce("orders", [b"common"])
    standby = source.start_standby(tmp_path / "standby")
    first, second, _ = source.nodes

    def partition():
        return source.admin().list_topics(timeout=60).topics["orders"].partitions[0]

    second.stop()
    source.produce("orders", [b"lost"])
    assert partition().isrs == [1]
    wait_until_equal(source, standby, "orders")

    first.kill()
    second.start().wait_up()
    eventually("the second broker leads", lambda: partition().leader == 2)
    source.produce("orders", [b"other"] * 3)
    assert values(source, "orders") == [b"common", *[b"other"] * 3]

    wait_for_problem(standby, "unclean election")
    assert values(standby, "orders") == [b"common", b"lost"]
    eventually("the metric says so", lambda: metric(standby.http[0], "klamm_standby_stopped_partitions") == 1)
