"""librdkafka's transactions go on after a broker has left, however seldom they commit."""

from concurrent.futures import Future
from threading import Thread

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from harness import Cluster, eventually

# Together they have each pair of a group coordinator and a transaction coordinator.
NAMES = [(f"group-{group}", f"job-{group}-{job}") for group in range(3) for job in range(3)]


class Job:
    def __init__(self, cluster, group, name):
        self.errors = []
        self.producer = Producer(cluster.client_settings() | {"transactional.id": name, "error_cb": self.errors.append})
        self.producer.init_transactions(60)
        self.group = Consumer(cluster.client_settings() | {"group.id": group}).consumer_group_metadata()

    def commit(self):
        """The call that hangs ignores its timeout, so it has a thread of its own."""
        done = Future()

        def run():
            try:
                self.producer.begin_transaction()
                self.producer.produce("orders", "value")
                self.producer.send_offsets_to_transaction([TopicPartition("orders", 0, 1)], self.group)
                done.set_result(self.producer.commit_transaction())
            except Exception as error:
                done.set_exception(error)

        Thread(target=run, daemon=True).start()
        return done

    def wait_for_brokers(self, count):
        eventually(f"it knows {count} brokers", lambda: len(self.producer.list_topics(timeout=60).brokers) == count)


def commit_all(jobs):
    """Returns the number of lost connections."""
    for job in jobs:
        job.producer.poll(0)
        job.errors.clear()

    for done in [job.commit() for job in jobs]:
        done.result(timeout=60)

    for job in jobs:
        job.producer.poll(0)
    return sum(len(job.errors) for job in jobs)


@pytest.mark.parametrize("how", ["stop", "kill"])
def test_transactions_go_on_after_their_group_coordinator_has_left(tmp_path, how):
    cluster = Cluster(tmp_path, 3).start()
    cluster.create_topic("orders", 3)
    jobs = [Job(cluster, group, name) for group, name in NAMES]
    assert commit_all(jobs) == 0

    getattr(cluster.nodes[0], how)()
    for job in jobs:
        job.wait_for_brokers(2)

    # The first commit makes all connections. Then only the broker can wake a producer.
    for job in jobs:
        job.producer.begin_transaction()
        for partition in range(3):
            job.producer.produce("orders", "value", partition=partition)
        job.producer.commit_transaction(60)
    commit_all(jobs)

    assert commit_all(jobs) == 0, "a producer is disconnected only once"
    assert len(cluster.consume("orders")) == 6 * len(jobs)
