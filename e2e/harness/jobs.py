"""A share group that works on the topic `jobs`, with librdkafka."""

import json
from collections.abc import Callable
from typing import Any

from confluent_kafka import AcknowledgeType, ShareConsumer

from harness.klamm import Cluster, klamm
from harness.processes import eventually


class JobQueue:
    def __init__(self, bootstrap: str, group: str, *settings: str) -> None:
        self.bootstrap = bootstrap
        self.group = group
        self.accepted: list[int] = []
        self.rejected: list[int] = []
        self.klamm("config", *(f"--set={one}" for one in ("share.auto.offset.reset=earliest", *settings)))

    def klamm(self, command: str, *options: str) -> Any:
        """Runs a command of `klamm groups`, and returns its JSON."""
        printed = klamm("groups", command, self.group, *options, "--bootstrap", self.bootstrap, "-o", "json")
        return json.loads(printed.stdout)

    def discarded(self) -> int:
        return sum(row["records"] for row in self.klamm("discarded"))

    def work(self, verdict: Callable[[int], AcknowledgeType], until: Callable[[], object]) -> None:
        """Runs a consumer. The value of a job is its number."""
        settings = {"bootstrap.servers": self.bootstrap, "group.id": self.group, "log_level": 0}
        with ShareConsumer(settings | {"share.acknowledgement.mode": "explicit"}) as consumer:
            consumer.subscribe(["jobs"])

            def step() -> object:
                while jobs := list(consumer.poll(0.2)):
                    for job in jobs:
                        number = int(job.value())
                        kind = verdict(number)
                        consumer.acknowledge(job, kind)
                        if kind != AcknowledgeType.RELEASE:
                            (self.accepted if kind == AcknowledgeType.ACCEPT else self.rejected).append(number)
                    consumer.commit_sync()
                return until()

            eventually("the consumer has done its work", step, pause=0)


def add_jobs(cluster: Cluster, numbers: range, partitions: int = 1) -> None:
    cluster.produce("jobs", [{"value": b"%d" % number, "partition": number % partitions} for number in numbers])
