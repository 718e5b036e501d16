"""A share group loses no job when what its consumers depend on is down."""

import json
import time

from confluent_kafka import AcknowledgeType
from harness import Cluster, Process, eventually, http, klamm, ports, program
from harness.jobs import JobQueue, add_jobs

ACCEPT, RELEASE, REJECT = AcknowledgeType.ACCEPT, AcknowledgeType.RELEASE, AcknowledgeType.REJECT
SETTINGS = {"klamm.health.interval.ms": 500, "share.coordinator.state.topic.num.partitions": 3}


def findings(cluster):
    printed = klamm("doctor", "--seconds=0", "--bootstrap", cluster.bootstrap, "-o", "json", check=False).stdout
    return {one["rule"]: one["severity"] for one in json.loads(printed)["findings"]}


def test_jobs_survive_a_short_outage_by_default(tmp_path):
    cluster = Cluster(tmp_path, 1, SETTINGS).start()
    cluster.create_topic("jobs", 2)
    add_jobs(cluster, range(100), 2)
    queue, began = JobQueue(cluster.bootstrap, "mailers"), []

    def verdict(_):
        began.append(time.monotonic())
        return ACCEPT if began[-1] > began[0] + 8 else RELEASE

    queue.work(verdict, lambda: len(queue.accepted) >= 100)
    assert (sorted(queue.accepted), queue.discarded()) == (list(range(100)), 0)


def test_the_jobs_of_a_long_outage_are_reported_and_return_to_their_group_alone(tmp_path):
    cluster = Cluster(tmp_path, 3, SETTINGS).start()
    cluster.create_topic("jobs", 3)
    add_jobs(cluster, range(60), 3)
    queue = JobQueue(cluster.bootstrap, "mailers", "klamm.share.release.delay.ms=100")
    other = JobQueue(cluster.bootstrap, "other")
    other.work(lambda _: ACCEPT, lambda: len(other.accepted) >= 60)
    queue.work(lambda number: ACCEPT if number % 2 else RELEASE, lambda: queue.discarded() == 30)

    cluster.kill()
    cluster.start()
    eventually("the doctor warns", lambda: findings(cluster).get("discarded-records") == "warning")
    described = klamm("groups", "describe", "mailers", "--bootstrap", cluster.bootstrap)
    assert "leaves out 30 discarded records" in described.stderr

    assert queue.klamm("discarded", "--topic=jobs:1", "--offset=0-2", "--redeliver")["redelivered"] == 1
    queue.work(lambda _: ACCEPT, lambda: len(queue.accepted) > 30)
    assert queue.accepted[30:] == [4]

    [port] = ports(1)
    command = [program("klamm"), "console", f"--listen=127.0.0.1:{port}", f"--bootstrap={cluster.bootstrap}"]
    Process(command, tmp_path / "console.log").start().wait_for_port(port)
    page = f"http://localhost:{port}/groups/mailers"
    eventually("the page has the records", lambda: "these records, 29 in all" in http("GET", page)[1])
    assert "gets its discarded records again" in http("POST", f"{page}/discards", b"do=redeliver")[1]

    add_jobs(cluster, range(60, 63), 3)
    for one in (queue, other):
        one.work(lambda _: ACCEPT, lambda one=one: len(one.accepted) >= 63)
        assert sorted(one.accepted) == list(range(63))
    eventually("the warning ends", lambda: "discarded-records" not in findings(cluster))


def test_very_many_rejected_jobs_are_counted_and_are_no_fault(tmp_path):
    cluster = Cluster(tmp_path, 1, SETTINGS).start()
    cluster.create_topic("jobs")
    add_jobs(cluster, range(30_000))
    queue = JobQueue(cluster.bootstrap, "mailers")
    queue.work(lambda number: ACCEPT if number % 2 else REJECT, lambda: queue.discarded() == 15_000)
    eventually("the doctor gives a hint", lambda: findings(cluster).get("discarded-records") == "hint")

    refused = klamm("groups", "discarded", "mailers", "--redeliver", "--bootstrap", cluster.bootstrap, check=False)
    assert refused.returncode == 1 and "--with-accepted" in refused.stderr
    [joined] = queue.klamm("discarded")
    queue.work(lambda _: ACCEPT, lambda: len(queue.accepted) >= 30_000 - joined["records"])
    assert len(queue.accepted) == len(set(queue.accepted))

    queue.klamm("discarded", "--redeliver", "--with-accepted")
    queue.work(lambda _: ACCEPT, lambda: len(set(queue.accepted)) == 30_000)
    assert queue.discarded() == 0
