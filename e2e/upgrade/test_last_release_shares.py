"""Share groups while brokers of the last release lead partitions and coordinate them."""

from confluent_kafka import AcknowledgeType
from harness import Cluster
from harness.jobs import JobQueue, add_jobs
from test_last_release import PROGRAMS, RELEASED, start

PARTITIONS = 6
JOBS = 60


def test_a_share_group_works_during_an_upgrade_and_after_its_reversal(tmp_path):
    env = {"KLAMM_BROKER": str(RELEASED / "klamm-broker")}
    cluster = Cluster(tmp_path, 3, {"share.coordinator.state.topic.num.partitions": 3}, env=env).start()
    cluster.create_topic("jobs", PARTITIONS)
    queue = JobQueue(cluster.bootstrap, "mailers")
    released = []

    def verdict(number):
        if number % 10 == 3 and released.count(number) < 2:
            released.append(number)
            return AcknowledgeType.RELEASE
        return AcknowledgeType.REJECT if number % 10 == 7 else AcknowledgeType.ACCEPT

    def replace(node, programs):
        assert node.stop() == 0
        start(cluster, programs)

    for step, node in enumerate([None, *cluster.nodes]):
        if node:
            replace(node, PROGRAMS)
        total = (step + 1) * JOBS
        add_jobs(cluster, range(total - JOBS, total), PARTITIONS)
        queue.work(verdict, lambda total=total: len(queue.accepted + queue.rejected) >= total)
        assert sorted(queue.accepted + queue.rejected) == list(range(total))

    # The list is complete from the last step on. The release finishes a redelivery that is stored.
    rows = queue.klamm("discarded")
    listed = {offset * PARTITIONS + row["partition"] for row in rows for offset in range(row["first"], row["last"] + 1)}
    assert set(range(total - JOBS + 7, total, 10)) <= listed <= set(queue.rejected)
    queue.klamm("discarded", "--redeliver")
    for node in cluster.nodes:
        replace(node, RELEASED)

    queue.accepted.clear()
    queue.work(lambda _: AcknowledgeType.ACCEPT, lambda: len(queue.accepted) >= len(listed))
    assert sorted(queue.accepted) == sorted(listed)
