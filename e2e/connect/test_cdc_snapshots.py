"""Snapshots of the native sources beside a writer that never pauses, and of many tables."""

import json
import random
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest
from cdc.capture import Capture
from cdc.connectors import stored_offsets
from cdc.databases import KINDS, numbers, start_database
from cdc.relay import Relay, tag
from cdc.shapes import create_tables

pytestmark = [pytest.mark.long, pytest.mark.parametrize("kind", KINDS)]
ROWS = 600
UNAVAILABLE = "__debezium_unavailable_value"
# The round trips of a start with a snapshot of 100 small tables, when this was last tuned.
TRIPS = {"postgres": 78, "mysql": 369, "mariadb": 379}


def wait_for_snapshots(capture):
    capture.wait("all snapshots are complete", lambda: capture.metric("snapshot_tables") == 0, seconds=240)


def keep_writing(database, stop):
    """Each statement raises its row's version. New keys sort differently by bytes and by collation."""
    generator = random.Random(81)
    keys = [f"m{number}" for number in range(1, ROWS + 1)]

    with closing(database.connect()) as connection:
        while not stop.wait(0.003):
            place = generator.randrange(ROWS)
            old = keys[place]
            if generator.random() < 0.03:
                keys[place] = generator.choice("aBéYz") + old[1:]
            connection.cursor().execute("update words set id = %s, n = n + 1 where id = %s", (keys[place], old))


def replay(events):
    rows = {}
    deleted = None
    for event in events:
        if event["op"] == "d":
            deleted = rows.pop(event["before"]["id"], None)
            continue

        key, version, body = event["after"].values()
        if old := (deleted if event["op"] == "c" else rows.get(key)):
            assert version == old[1] + (event["op"] != "r"), f"{event['op']} of {key} is out of order"
            body = old[2] if body == UNAVAILABLE else body
        rows[key] = (key, version, body)
    return sorted(rows.values())


def into_one_topic(capture):
    router = {"type": "org.apache.kafka.connect.transforms.RegexRouter", "regex": ".*", "replacement": capture.topic()}
    return {"transforms": "one"} | {f"transforms.one.{name}": value for name, value in router.items()}


@pytest.mark.parametrize(("threads", "chunk_rows"), [(1, 10), (4, 3)])
def test_snapshot_rows_are_in_order_with_concurrent_changes(tmp_path, cluster, kind, threads, chunk_rows):
    capture = Capture(tmp_path, cluster, start_database(tmp_path / "database", kind))
    collation = '"und-x-icu"' if capture.is_postgres else "utf8mb4_unicode_ci"
    storage = "storage external" if capture.is_postgres else ""
    capture.run(
        f"create table words (id varchar(9) collate {collation} primary key, n int, body text {storage})",
        f"insert into words select concat('m', n), 0, concat(n, repeat('x', 2500)) "
        f"from {numbers(capture.database, 1, ROWS)}",
    )

    stop = threading.Event()
    with ThreadPoolExecutor() as pool:
        writer = pool.submit(keep_writing, capture.database, stop)
        try:
            reading = {"snapshot.max.threads": threads, "incremental.snapshot.chunk.size": chunk_rows}
            capture.start(capture.including("items", "words") | reading)
            wait_for_snapshots(capture)
        finally:
            stop.set()
        writer.result()

    capture.insert(2)
    capture.wait_for(2)
    capture.wait_until_healthy()

    events = capture.events("words")
    assert "".join(event["op"] for event in events).count("ru") > 5, "the writer has missed the snapshot"
    assert replay(events) == sorted(capture.database.query("select * from words"))


def test_hundreds_of_tables_resume_after_a_kill(tmp_path, cluster, kind):
    capture = Capture(tmp_path, cluster, start_database(tmp_path / "database", kind))
    tables = [f"t{number}" for number in range(200)]
    for table in tables:
        capture.create(table, 1)

    def has_stored_all_sent():
        [stored] = stored_offsets(capture.worker)
        return json.loads(stored["offset"]["klamm"])["scan"]["done"] == len(capture.events())

    with Relay(capture.database) as relay:
        relay.hold_at(tag("t70", 1))
        capture.start(into_one_topic(capture) | relay.settings | capture.including("t[0-9]+"))
        capture.wait("the snapshot is among the tables", lambda: relay.is_holding)
        capture.wait("the offset is behind the last table that was sent", has_stored_all_sent)

        capture.worker.kill()
        relay.cut()
        relay.hold_at(None)
        capture.start()
        wait_for_snapshots(capture)
        capture.wait_until_healthy()

    read = [event["source"]["table"] for event in capture.events()]
    assert sorted(read) == sorted(tables)


def test_small_tables_share_round_trips(tmp_path, cluster, kind):
    capture = Capture(tmp_path, cluster, start_database(tmp_path / "database", kind))
    create_tables(capture.database, "small", 100, 2)

    with Relay(capture.database) as relay:
        capture.start(into_one_topic(capture) | relay.settings | capture.including("small_[0-9]+"))
        wait_for_snapshots(capture)
        assert relay.trips < 1.2 * TRIPS[kind]

    assert len(capture.events()) == 200


def test_threads_read_side_by_side_and_their_failure_loses_no_row(tmp_path, cluster, kind):
    capture = Capture(tmp_path, cluster, start_database(tmp_path / "database", kind))
    capture.insert(2, 400)
    answered = set()

    def note_rows(data):
        answered.update(key for key in (90, 130, 170) if tag("items", key).encode() in data)
        return data

    with Relay(capture.database) as relay:
        # After the first chunk, four queries begin at the rows 41, 81, 121 and 161.
        relay.rewrite = note_rows
        relay.hold_at(tag("items", 50))
        capture.start(relay.settings | {"snapshot.max.threads": 4, "incremental.snapshot.chunk.size": 40})
        capture.wait("later chunks arrive while the first is held", lambda: len(answered) == 3)

        # The threads find their connections closed at the next chunk.
        assert relay.cut_after(b" LIMIT 42 OFFSET ") == 3
        relay.hold_at(None)
        wait_for_snapshots(capture)

    assert capture.changes() == [("r", key) for key in range(1, 401)]
