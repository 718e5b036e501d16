"""The phases `many_partitions` and `many_connections`. Each measures at a tenth of its size and at the whole, so that
the table shows whether the cost grows faster than the job."""

import resource
import signal
import time
from contextlib import ExitStack

from cluster import Cluster
from cluster_phases import warm_creation
from machine import Broker, Meter
from phases import Rows, Scale
from warm import until_warm
from wire import Client, one_record_batch

TOPIC_PARTITIONS = 1000
# Klamm gives connections half of its open files. Its nodes need some of them.
SPARE_CONNECTIONS = 100


def many_partitions(cluster: Cluster, scale: Scale) -> Rows:
    """Kafka gets only the tenth: the whole would take it longer than all other phases."""
    counts = (scale.many_partitions // 10, scale.many_partitions)
    for count in counts[:1] if cluster.name == "Kafka" else counts:
        row, topics = f"{count:,} partitions in topics of 1,000", [f"t{n}" for n in range(count // TOPIC_PARTITIONS)]
        cluster.fresh()
        yield from warm_creation(cluster, scale, row)
        began = time.monotonic()
        for topic in topics:
            cluster.create(topic, TOPIC_PARTITIONS)
        yield f"{row}: creation until all are writable, s", writable_after(began, cluster, topics)
        yield f"{row}: CPU idle, all three, % of a core", idle_cpu(cluster, scale)
        yield f"{row}: memory of the largest broker, MiB", max(node.memory_mib() for node in cluster.nodes.values())
        yield f"{row}: a write to each without a fault, s", writable_after(time.monotonic(), cluster, topics)
        controller, epoch = cluster.quorum()
        victim = next(node for node in cluster.nodes if node != controller)
        began = time.monotonic()
        cluster.nodes[victim].stop(signal.SIGKILL)
        yield f"{row}: SIGKILL until all are writable, s", writable_after(began, cluster, topics, victim)
        began = time.monotonic()
        cluster.nodes[victim].start()
        for topic in topics:
            cluster.wait_in_sync(topic, TOPIC_PARTITIONS)
        yield f"{row}: restart until all replicas are in sync, s", time.monotonic() - began
        yield f"{row}: elections of a controller since the kill", cluster.quorum()[1] - epoch
        yield f"{row}: shutdown of all brokers, s", cluster.stop()


def writable_after(began: float, cluster: Cluster, topics: list[str], without: int | None = None) -> float:
    batch = one_record_batch()
    for topic in topics:
        cluster.wait_served(topic, range(TOPIC_PARTITIONS), batch, without)
    return time.monotonic() - began


def idle_cpu(brokers: Broker | Cluster, scale: Scale) -> float:
    time.sleep(scale.idle_s)
    meter = Meter(brokers)
    time.sleep(scale.idle_s)
    usage = meter.stop()
    return 100 * usage["broker_s"] / usage["wall_s"]


def connect_in_turn(broker: Broker) -> None:
    for _ in range(1000):
        assert broker.ask(Client.api_versions) == 0


def many_connections(broker: Broker, scale: Scale) -> Rows:
    """Each connection has sent one request. The limit of open files can lower their number."""
    _, files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))
    most = min(scale.many_connections, files // 2 - SPARE_CONNECTIONS)
    for count in (most // 10, most):
        row = f"{count:,} connections"
        broker.fresh(f"max.connections={count + 10}")
        yield from until_warm(broker, scale.warm_limit_s, row, lambda: connect_in_turn(broker))
        with ExitStack() as stack:
            meter, clients = Meter(broker), []
            for _ in range(count):
                clients.append(stack.enter_context(Client(broker.port, 30)))
                assert clients[-1].api_versions() == 0
            yield f"{row}: broker CPU time for each new one, µs", 1e6 * meter.stop()["broker_s"] / count
            yield f"{row}: CPU idle, % of a core", idle_cpu(broker, scale)
            yield f"{row}: memory, MiB", broker.memory_mib()
            assert all(client.api_versions() == 0 for client in clients), "the connections are still open"
        broker.stop()
