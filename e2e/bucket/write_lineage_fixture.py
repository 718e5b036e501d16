"""Archives bucket and disk with an undeleted topic and a hold: `python e2e/bucket/write_lineage_fixture.py FILE`."""

import sys
import tarfile
import tempfile
from pathlib import Path

from buckets import KEEPS_HISTORY, cluster_with, commit, stop, wait_for_backup
from harness.klamm import klamm


def write(work: Path) -> None:
    cluster = cluster_with(work, work / "lake", settings=KEEPS_HISTORY).start()
    for name in ("events", "held"):
        cluster.create_topic(name, config={"retention.ms": -1})
        cluster.produce(name, [str(number) for number in range(10)])
    commit(cluster, "readers", "events", [4])
    wait_for_backup(cluster)

    for command in ("backup hold audit", "topics delete held", "topics delete events", "topics restore events"):
        klamm(*command.split(), "-b", cluster.bootstrap)
    cluster.produce("events", [str(number) for number in range(10, 20)])
    wait_for_backup(cluster)
    stop(cluster)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder, tarfile.open(sys.argv[1], "w:gz") as archive:
        write(Path(folder))
        for path in ("lake", "node-1/data"):
            archive.add(Path(folder) / path, Path(path).name)
