"""A JDBC source goes on from the offsets of an earlier Klamm or of the Java connector, and through a repeated hour."""

import base64
import json

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from harness import Worker
from jdbc import upgrade
from jdbc.common import JAVA, wait, wait_for_step
from jdbc.sink_cases import record
from jdbc.upgrade import LATER, SOURCES, connector, insert, prepare, row_id, run
from sink_helpers import committed
from test_jdbc import sink, wait_for_rows

ZONES = [pytest.param("+02:00", marks=pytest.mark.long), "-05:00"]
TEN = 1746439200000  # the clock time of the first row, taken as UTC


def restore(folder, cluster, database, zone):
    fixture = json.loads(upgrade.FIXTURE.read_text())[zone]
    prepare(cluster, database, zone)
    (folder / "offsets").write_bytes(base64.b64decode(fixture["offsets"]))
    for name in SOURCES:
        cluster.produce(name, fixture["records"][name])
    insert(database, LATER)


def resume_at(folder, cluster, config, offset):
    name = config["name"]
    worker = Worker(folder, cluster).start()
    worker.call("POST", "/connectors", {"name": name, "config": config, "initial_state": "STOPPED"})

    stored = {"partition": {"protocol": "1", "table": "test.orders"}, "offset": offset}
    wait(lambda: worker.call("PATCH", f"/connectors/{name}/offsets", {"offsets": [stored]})[0] == 200)
    worker.call("PUT", f"/connectors/{name}/resume")
    return worker


@pytest.mark.parametrize("zone", ZONES)
def test_sources_of_309b13e5_stop_and_then_skip_and_repeat_no_row(tmp_path, cluster, mysql, zone):
    restore(tmp_path, cluster, mysql, zone)
    connectors = [connector(mysql, name) for name in SOURCES if name != "bulk"]
    worker = Worker(tmp_path, cluster).start()
    for config in connectors:
        name = config["name"]
        worker.call("POST", "/connectors", {"name": name, "config": config, "initial_state": "STOPPED"})
        [stored] = wait(lambda name=name: worker.call("GET", f"/connectors/{name}/offsets")[1]["offsets"])
        stored["offset"]["klamm_mapping"] = "legacy"
        assert worker.call("PATCH", f"/connectors/{name}/offsets", {"offsets": [stored]})[0] == 200
        worker.call("PUT", f"/connectors/{name}/resume")
        wait_for_step(worker, name)
        assert cluster.count(name) == 1
    assert worker.stop() == 0

    # The offsets are converted once, so the second run needs no setting.
    for row, setting in [(6, JAVA), (7, {})]:
        insert(mysql, [f"15:00:0{row}"])
        topics = run(tmp_path, cluster, [config | setting for config in connectors], row)
        for name, records in topics.items():
            assert [row_id(record) for record in records] == list(range(1, row + 1)), name
        assert json.loads(topics["plain"][-1].value())["at"] == TEN + (5 * 3600 + row) * 1000


def test_a_source_stops_for_the_note_of_its_topic_or_for_its_setting(tmp_path, cluster, mysql):
    prepare(cluster, mysql, "+00:00")
    cluster.create_topic("offset", 1, {"cleanup.policy": "compact"})
    note = {"key": '["",{"jdbc.topic":"plain"}]', "value": '{"mapping":"legacy","is_assumed":false}'}
    cluster.produce("offset", [note])
    topics = {f"{kind}.storage.topic": kind for kind in ("config", "offset", "status")}
    worker = Worker(tmp_path, cluster, settings=topics | {"group.id": "workers"}).start()

    for name, setting in [("plain", {}), ("table", {"klamm.mapping": "legacy"})]:
        worker.call("PUT", f"/connectors/{name}/config", connector(mysql, name) | setting)
        wait_for_step(worker, name)
        assert cluster.count(name) == 0
        worker.call("PUT", f"/connectors/{name}/config", connector(mysql, name) | JAVA)
        wait(lambda name=name: cluster.count(name) == 1)


def test_the_end_of_the_legacy_mapping_keeps_optional_fields_and_repeats_no_row(tmp_path, cluster, mysql):
    prepare(cluster, mysql, "+00:00")
    topics = {f"{kind}.storage.topic": kind for kind in ("config", "offset", "status")}
    worker = Worker(tmp_path, cluster, settings=topics | {"group.id": "workers"}).start()
    config = connector(mysql, "table")
    worker.call("PUT", "/connectors/table/config", config)
    wait(lambda: cluster.count("table") == 1)
    assert worker.stop() == 0

    # That mapping had other types, and more optional fields.
    *_, stored = (one for one in cluster.consume("offset") if b"is_required" in (one.value() or b""))
    note = json.loads(stored.value())
    known = json.loads(note["columns"])
    first, _, seen = known["description"]["columns"]
    seen["kind"] = first["kind"]
    required = json.loads(note["is_required"]) | {"id": False}
    note |= {"mapping": "legacy", "columns": json.dumps(known), "is_required": json.dumps(required)}
    cluster.produce("offset", [{"key": stored.key(), "value": json.dumps(note), "partition": stored.partition()}])

    wait_for_step(worker.start(), "table")
    insert(mysql, LATER[:1])
    worker.call("PUT", "/connectors/table/config", config | JAVA)
    wait(lambda: 2 in map(row_id, cluster.consume("table")))
    assert worker.stop() == 0

    records = sorted(cluster.consume("table"), key=row_id)
    assert [row_id(record) for record in records] == [1, 2]
    assert json.loads(records[1].value())["schema"]["fields"][0]["optional"]


def test_a_sink_stops_for_its_commit_and_then_goes_on_behind_it(tmp_path, cluster, mysql):
    mysql.query("drop table if exists flags")
    mysql.query("create table flags (c0 text)")
    cluster.create_topic("flags")
    cluster.produce("flags", [record(["boolean = false"]), record(["boolean = true"])])
    consumer = Consumer(cluster.client_settings() | {"group.id": "connect-sink"})
    consumer.commit(offsets=[TopicPartition("flags", 0, 1, "legacy klamm:topic:cluster")], asynchronous=False)
    consumer.close()

    config = sink(mysql, topics="flags")
    worker = Worker(tmp_path, cluster, [config]).start()
    wait_for_step(worker, "sink")
    assert not mysql.query("select c0 from flags")

    worker.call("PUT", "/connectors/sink/config", config | JAVA)
    wait(lambda: committed(cluster, "sink") == 2)
    wait_for_rows(mysql, "select c0 from flags", [("1",)])


@pytest.mark.long
@pytest.mark.parametrize("zone", upgrade.ZONES)
def test_an_initial_offset_has_the_meaning_of_java(tmp_path, cluster, mysql, zone):
    prepare(cluster, mysql, zone)
    insert(mysql, LATER)
    cluster.produce("table", [{"value": "{}", "partition": 0}])
    admin = cluster.admin()
    for deleted in admin.delete_records([TopicPartition("table", 0, -1)]).values():
        deleted.result()

    source = connector(mysql, "table")
    worker = resume_at(tmp_path, cluster, source, {"timestamp": TEN, "incrementing": 1})
    wait(lambda: 5 in map(row_id, cluster.consume("table")))
    assert worker.stop() == 0

    times = sorted(json.loads(record.value())["payload"]["at"] - TEN for record in cluster.consume("table"))
    assert times == [30_000, 3_600_000, 7_200_000, 18_000_000]


@pytest.mark.parametrize("zone", ZONES)
@pytest.mark.long
def test_a_source_goes_on_after_the_last_row_of_java(tmp_path, cluster, mysql, zone):
    prepare(cluster, mysql, zone)
    insert(mysql, ["10:00:30", "11:00:00", "13:00:00", "09:00:00"])
    producer = Producer(cluster.client_settings())
    producer.produce("plain", json.dumps({"id": 1, "at": TEN}))
    assert producer.flush(120) == 0

    worker = resume_at(tmp_path, cluster, connector(mysql, "plain"), {"timestamp": TEN})
    wait(lambda: 4 in map(row_id, cluster.consume("plain")))
    assert worker.stop() == 0

    times = sorted(json.loads(record.value())["at"] - TEN for record in cluster.consume("plain"))
    assert times == [0, 30_000, 3_600_000, 10_800_000]


@pytest.mark.long
@pytest.mark.parametrize("server", ["mysql", "mariadb"])
def test_no_row_of_a_repeated_hour_is_skipped(tmp_path, cluster, server, request):
    database = request.getfixturevalue(server)
    change = 1761440400
    for table, values in {
        "time_zone": "(1, 'N')",
        "time_zone_name": "('Autumn', 1)",
        "time_zone_transition_type": "(1, 0, 7200, 1, 'S'), (1, 1, 3600, 0, 'W')",
        "time_zone_transition": f"(1, 1000, 0), (1, {change}, 1)",
    }.items():
        database.query(f"insert ignore into mysql.{table} values {values}")
    prepare(cluster, database, "Autumn")
    database.query("create index by_time on orders (at)")

    def write(minutes):
        with database.connect() as connection:
            connection.cursor().execute(f"set timestamp = {change + minutes * 60}")
            connection.cursor().execute("insert into orders (at, seen) values (now(), now())")

    def read(minutes, last):
        url = {"connection.url": f"{database.url}?sessionVariables=timestamp={change + minutes * 60}"}
        return run(tmp_path, cluster, [connector(database, name) | url for name in ("table", "zoned")], last)

    write(-20)  # 02:40
    read(-10, 1)
    write(10)  # 02:10
    write(70)
    for name, records in read(80, 4).items():
        assert [row_id(record) for record in records] == [1, 2, 3, 4], name


@pytest.mark.parametrize("zone", ZONES)
@pytest.mark.long
def test_a_poll_ends_at_the_clock_of_the_server(tmp_path, cluster, mysql, zone):
    prepare(cluster, mysql, zone)
    for age in (40, 0):
        mysql.query(f"insert into orders (at, seen) values (now(), now() - interval {age} minute)")

    own = {"connection.url": f"{mysql.url}?serverTimezone=UTC", "timestamp.delay.interval.ms": 1_800_000}
    assert len(run(tmp_path, cluster, [connector(mysql, "zoned") | own], 2)["zoned"]) == 2
