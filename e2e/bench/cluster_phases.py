"""Phases with three brokers on one machine. Each takes a `Cluster` and a `Scale` and yields (row of the table, value)."""
import json
import os
import signal
import subprocess
import time

from cluster import Cluster
from machine import Meter, wait_until_quiet
from phases import HEADLINE_RUNS, LATENCY, Rows, Scale, fixed_shape, warm_fixed, warm_topics
from wire import one_record_batch

# Load of the phase failover: 5,000 records of 1 KiB per second to 16 partitions, from an idempotent producer with acks=all.
RATE, PARTITIONS = 5000, 16
SHORT_SESSION = "broker.session.timeout.ms=600\nbroker.heartbeat.interval.ms=150"
# librdkafka notices an unresponsive host only by its own timeout, which is 60 s by default.
SILENT_CLIENT = {"socket.timeout.ms": 1000, "topic.metadata.refresh.interval.ms": 500}


def steady(cluster, topic, seconds, properties):
    """Starts the load. At the end, or after SIGTERM, it reads all records back and compares them with the acknowledged ones."""
    load = {"--brokers": cluster.bootstrap(), "--topic": topic, "--partitions": PARTITIONS, "--rate": RATE, "--size": 1024, "--seconds": seconds, "--linger": 1}
    words = [str(word) for pair in load.items() for word in pair]
    more = [word for name, value in properties.items() for word in ("-X", f"{name}={value}")]
    return subprocess.Popen([LATENCY, *words, "--idempotent", "--verify", *more], stdout=subprocess.PIPE, text=True)


def outcome(row, load):
    """Waits for a load of `steady` and yields its results."""
    found = json.loads(load.communicate()[0])
    verified = found["verify"]
    assert verified["partitions_unfinished"] == 0, f"some partitions could not be read: {verified}"
    yield f"{row}: longest time without an acknowledgement, s", found["max_gap_ms"] / 1000
    yield f"{row}: records not acknowledged", found["sent"] - found["acked"]
    yield f"{row}: acknowledged records lost", verified["lost"]
    yield f"{row}: duplicated records", verified["duplicated"]


def failure(cluster, row, how, properties, target, number):
    """Stops one broker under load. Yields the time until its partitions accept writes again, and the results of the load."""
    topic = f"failover-{number}-{len(row)}"
    cluster.create(topic, PARTITIONS)
    controller = cluster.controller()
    others = [node for node in cluster.nodes if node != controller]
    victim = controller if target == "controller" else others[number % len(others)]
    led = cluster.leaders(topic)[victim]
    load = steady(cluster, topic, 600, properties)
    time.sleep(4)
    began = time.monotonic()
    if how == signal.SIGKILL:
        cluster.nodes[victim].stop(how)
    else:
        cluster.nodes[victim].signal(how)
    cluster.wait_served(topic, led, one_record_batch(), without=victim)
    yield f"{row}: time until all partitions are writable again, s", time.monotonic() - began
    time.sleep(3)
    load.send_signal(signal.SIGTERM)
    yield from outcome(row, load)
    began = time.monotonic()
    if how == signal.SIGKILL:
        cluster.nodes[victim].start()
    else:
        cluster.nodes[victim].signal(signal.SIGCONT)
    cluster.wait_in_sync(topic, PARTITIONS)
    yield f"{row}: restart until all replicas are in sync, s", time.monotonic() - began
    cluster.delete(topic)


def failover(cluster, scale):
    """Stops a leader in three ways, several times. Only one broker fails at a time, because two of three would leave no majority and too few
    in-sync replicas."""
    sessions = {"": "", ", session 600 ms": SHORT_SESSION}
    kinds = [
        ("leader killed", signal.SIGKILL, {}, "broker"),
        ("leader and controller killed", signal.SIGKILL, {}, "controller"),
        ("leader stopped silently", signal.SIGSTOP, SILENT_CLIENT, "broker"),
    ]
    for label, session in sessions.items():
        if session:
            cluster.fresh(session)
        else:
            cluster.reuse()
        yield from warm_fixed(cluster, scale, f"failover{label}")
        for kind, how, properties, target in kinds:
            least = HEADLINE_RUNS if kind + label == "leader killed" else 1
            for number in range(max(scale.kills, least)):
                wait_until_quiet(scale.quiet_s)
                yield from failure(cluster, kind + label, how, properties, target, number)
    cluster.kill()


def fixed3s(cluster, scale):
    """Produces 20,000 records of 1 KiB per second with three replicas. The CPU time is that of all brokers."""
    cluster.reuse()
    yield from warm_fixed(cluster, scale, "fixed3s")
    for _ in range(HEADLINE_RUNS):
        yield from fixed_shape(cluster, scale, "fixed3s", "--sticky")


def fence_one(cluster, topic):
    """Pauses a broker until it is fenced, and checks that `in_metadata_log` counts it."""
    before, _ = cluster.in_metadata_log()
    victim = next(node for node in cluster.nodes if node not in (1, cluster.controller()))  # the log of node 1 is read
    led = cluster.leaders(topic)[victim]
    cluster.nodes[victim].signal(signal.SIGSTOP)
    cluster.wait_served(topic, led, one_record_batch(), without=victim)
    cluster.nodes[victim].signal(signal.SIGCONT)
    cluster.wait_in_sync(topic, PARTITIONS)
    counted = cluster.in_metadata_log()[0] - before
    assert counted == 1, f"one broker was fenced, but {counted} were counted"


def fencings(cluster, scale):
    """Saturates the CPU with two busy loops per core, beside a producer. No broker may be fenced, because all are running."""
    row = f"cores saturated for {scale.saturated_s} s"
    cluster.reuse()
    yield from warm_fixed(cluster, scale, "fencings")
    cluster.create("fencings", PARTITIONS)
    fence_one(cluster, "fencings")
    fenced, elected = cluster.in_metadata_log()
    loops = [subprocess.Popen(["sh", "-c", "while :; do :; done"]) for _ in range(2 * os.cpu_count())]
    try:
        load = steady(cluster, "fencings", scale.saturated_s, {})
        meter = Meter(cluster)
        yield from outcome(row, load)
        usage = meter.stop()
    finally:
        for loop in loops:
            loop.kill()
            loop.wait()
    fenced_after, elected_after = cluster.in_metadata_log()
    yield f"{row}: brokers fenced", fenced_after - fenced
    yield f"{row}: controllers elected", elected_after - elected
    yield f"{row}: CPU of the brokers, cores", usage["broker_s"] / usage["wall_s"]


def warm_creation(cluster: Cluster, scale: Scale, label: str) -> Rows:
    batch = one_record_batch()
    return warm_topics(cluster, scale, label, 100, lambda topic: cluster.wait_served(topic, range(100), batch))


def partitions3(cluster, scale):
    """Creates 1,000 partitions with three replicas. Measures the time until all accept writes, and the costs of an idle cluster."""
    row = "1,000 partitions on three brokers"
    cluster.fresh()
    yield from warm_creation(cluster, scale, row)
    wait_until_quiet(scale.quiet_s)
    began = time.monotonic()
    cluster.create("thousand", 1000)
    cluster.wait_served("thousand", range(1000), one_record_batch())
    yield f"{row}: creation until all are writable, s", time.monotonic() - began
    time.sleep(scale.idle_s)
    yield f"{row}: memory of the largest broker, idle, MiB", max(node.memory_mib() for node in cluster.nodes.values())
    meter = Meter(cluster)
    time.sleep(scale.idle_s)
    usage = meter.stop()
    yield f"{row}: CPU idle, all three, % of a core", 100 * usage["broker_s"] / usage["wall_s"]
    yield f"{row}: shutdown of all brokers, s", cluster.stop()


ALL = {phase.__name__: phase for phase in (failover, fixed3s, fencings, partitions3)}
