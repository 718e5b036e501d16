"""Object Lock, lifecycle rules, permissions, paging and folders, as the vendors document them."""

import os
import time

import pytest
from buckets import cluster_with, stop, values, wait_for_backup, wait_for_error
from harness.klamm import klamm
from harness.processes import eventually
from mock_s3 import MockS3, refusal

VALUES = [f"{number:06}".ljust(1000, "x").encode() for number in range(1500)]


@pytest.fixture
def s3():
    with MockS3() as server:
        yield server


def filled_cluster(folder, s3, settings=None):
    cluster = cluster_with(folder / "cluster", s3.url, env=s3.env, settings=settings or {}).start()
    cluster.create_topic("events")
    cluster.produce("events", VALUES)
    wait_for_backup(cluster)
    return cluster


def verify(s3):
    return klamm("backup", "verify", s3.url, env=os.environ | s3.env, check=False)


@pytest.mark.parametrize("has_object_lock", [True, False])
def test_a_checksum_is_sent_only_on_demand(tmp_path, s3, has_object_lock):
    def is_wrong(request):
        return request.method == "PUT" and ("x-amz-checksum-sha256" in request.headers) != has_object_lock

    demand = refusal(400, "InvalidRequest", "Content-MD5 OR x-amz-checksum- HTTP header is required")
    s3.intercept = lambda request: demand if is_wrong(request) else None
    filled_cluster(tmp_path, s3)

    assert sum(map(is_wrong, s3.requests)) == int(has_object_lock)
    assert verify(s3).returncode == 0


@pytest.mark.long
def test_archived_objects_are_named_and_replaced(tmp_path, s3):
    cluster = filled_cluster(tmp_path, s3, {"klamm.bucket.scrub.interval.ms": 1000, "klamm.bucket.scrub.bytes": 0})
    stop(cluster)

    archived = {("GET", key) for key in s3.keys(".records")}
    s3.intercept = lambda request: refusal(403, "InvalidObjectState") if request[:2] in archived else None
    assert verify(s3).stdout.count("is in an archive storage class") == len(archived) > 1

    cluster.start()
    eventually("the backup is whole", lambda: verify(s3).returncode == 0)
    assert values(cluster_with(tmp_path / "restored", source=s3.url, env=s3.env).start(), "events") == VALUES


@pytest.mark.long
def test_a_missing_permission_to_delete_stops_no_repair(tmp_path, s3):
    cluster = filled_cluster(tmp_path, s3, {"klamm.bucket.scrub.interval.ms": 1000})
    s3.intercept = lambda request: refusal(403, "AccessDenied") if request.method == "DELETE" else None

    def holders():
        return [key for key in s3.keys(".records") if VALUES[0] in s3.objects[key][0]]

    for _ in range(2):
        for key in holders():
            del s3.objects[key]
        eventually("the object is replaced", holders)
        wait_for_error(cluster, "unused objects are not deleted")


@pytest.mark.long
def test_verify_takes_slow_and_failing_pages_and_misses_the_history(tmp_path, s3):
    stop(filled_cluster(tmp_path, s3))
    s3.objects |= {f"cluster/other/{number}": (b"", "") for number in range(250)}
    s3.page_keys = 1

    def slow_down(request):
        time.sleep(0.1 * (request.key == "cluster/"))
        return refusal(503, "SlowDown") if len(s3.requests) % 20 == 0 else None

    s3.intercept = slow_down
    assert verify(s3).returncode == 0

    s3.objects = {key: value for key, value in s3.objects.items() if "/history/" not in key and "/other/" not in key}
    result = verify(s3)
    assert result.returncode == 1 and "cluster/history is missing" in result.stdout


@pytest.mark.long
def test_an_empty_folder_is_not_listed_in_each_round(tmp_path, s3):
    first = "cluster/history/00000001/"
    s3.empty_folders.add(first)
    filled_cluster(tmp_path, s3, {"klamm.backup.interval.ms": 100, "klamm.bucket.archive.interval.ms": 500})

    def count(*wanted):
        return sum(request[:2] == wanted for request in s3.requests)

    eventually("the folder was found empty", lambda: count("DELETE", first.rstrip("/")))
    s3.requests.clear()
    eventually("five more rounds have passed", lambda: count("LIST", "cluster/journal/") >= 5)
    assert count("LIST", first) == 0
