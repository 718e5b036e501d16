"""Archives a bucket with a history, and its broker's disk: `python e2e/bucket/write_history_fixture.py FILE`."""

import sys
import tarfile
import tempfile
import time
from pathlib import Path

from buckets import KEEPS_HISTORY, cluster_with, stop, wait_for_backup
from confluent_kafka import TopicPartition
from harness.processes import eventually


def write(work: Path) -> None:
    lake = work / "lake"
    cluster = cluster_with(work, lake, settings=KEEPS_HISTORY).start()
    for name, policy in (("events", "delete"), ("state", "compact"), ("deleted", "delete")):
        cluster.create_topic(name, config={"retention.ms": -1, "cleanup.policy": policy})
        cluster.produce(name, [{"key": str(number), "value": str(number)} for number in range(10)])
    eventually("each has an object", lambda: len({path.parent for path in lake.glob("**/*.records")}) == 3)
    wait_for_backup(cluster)
    (work / "time").write_text(f"@{int(time.time() * 1000)}")

    admin = cluster.admin()
    admin.delete_topics(["deleted"])["deleted"].result()
    next(iter(admin.delete_records([TopicPartition("events", 0, 5)]).values())).result()
    eventually("the head has changed", lambda: list(lake.glob("**/*.change")))

    cluster.produce("state", [{"key": "other", "value": "wrong"}])
    cluster.produce("events", [str(number) for number in range(10, 20)])
    stop(cluster)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder, tarfile.open(sys.argv[1], "w:gz") as archive:
        write(Path(folder))
        for path in ("lake", "time", "node-1/data"):
            archive.add(Path(folder) / path, Path(path).name)
