"""A JDBC source keeps a compatible schema, and says when it leaves rows unread."""

import json
import signal

import pytest
from harness import Worker, http
from jdbc import marked
from jdbc.common import wait, wait_for_step
from sink_helpers import avro, check, trace
from test_jdbc import payloads, sink, source, wait_for_rows

BULK = {"mode": "bulk", "poll.interval.ms": 10**8}


def values(cluster, topic, count):
    records = wait(lambda: len(found := cluster.consume(topic)) >= count and found)
    return [one.value() for one in records]


def set_offset(worker, name, offset):
    path = f"/connectors/{name}"
    [stored] = wait(lambda: worker.call("GET", f"{path}/offsets")[1]["offsets"])
    worker.call("PUT", f"{path}/stop")
    assert worker.call("PATCH", f"{path}/offsets", {"offsets": [stored | {"offset": offset}]})[0] == 200
    worker.call("PUT", f"{path}/resume")


def replace(worker, old, connector):
    assert worker.call("DELETE", f"/connectors/{old}")[0] == 204
    assert worker.call("PUT", f"/connectors/{connector['name']}/config", connector)[0] == 201


def test_sources_of_84087ec0_keep_their_bytes_also_if_they_are_rewound_first(tmp_path, cluster, postgres):
    fixture = marked.restore(tmp_path, cluster, postgres)
    connectors = {one["name"]: one for one in marked.connectors(cluster, postgres)}
    worker = Worker(tmp_path, cluster, [connectors.pop("legacy")]).start()
    wait_for_step(worker, "legacy")
    assert worker.stop() == 0

    # After the upgrade step, that source has the same new records as the one that always had Java's types.
    later = fixture["later"] | {"legacy": fixture["later"]["plain"]}
    assert marked.run(tmp_path, cluster, postgres, marked.LATER, "java") == later

    (tmp_path / "offsets").write_bytes(bytes.fromhex(fixture["offsets"]))
    worker = Worker(tmp_path, cluster).start()
    for name, connector in connectors.items():
        before = values(cluster, name, 1)
        worker.call("POST", "/connectors", {"name": name, "config": connector, "initial_state": "STOPPED"})
        set_offset(worker, name, {"incrementing": 0})
        assert values(cluster, name, len(before) + 3)[-3:] == before[-3:], name


def test_added_columns_stay_optional_after_a_kill_and_under_a_new_name(tmp_path, cluster, postgres):
    postgres.query("create table people (id serial, name text); insert into people values (1, 'a')")
    connector = source(postgres, table_whitelist="people") | avro(cluster)
    worker = Worker(tmp_path, cluster, [connector]).start()
    wait(lambda: worker.call("GET", "/connectors/source/offsets")[1]["offsets"])

    postgres.query("alter table people add a int not null default 1, add b int, alter name set not null")
    postgres.query("insert into people values (2, 'b')")
    values(cluster, "people", 2)
    wait(lambda: "may have set the column a of" in trace(worker, "source"))
    assert "column b" not in trace(worker, "source")

    worker.kill()
    postgres.query("alter table people add c int not null default 1; insert into people values (3, 'c')")
    worker.start()
    wait(lambda: len({value[:5] for value in values(cluster, "people", 3)}) == 3)

    before = values(cluster, "people", 3)
    replace(worker, "source", connector | {"name": "other"})
    assert values(cluster, "people", len(before) + 3)[-1] == before[-1]
    schema = json.loads(http("GET", f"{cluster.registry}/subjects/people-value/versions/latest")[1]["schema"])
    assert [field["name"] for field in schema["fields"] if "default" not in field] == ["id"]


def test_outer_joins_have_one_schema_in_a_new_topic_and_a_remedy_in_an_old_one(tmp_path, cluster, postgres):
    postgres.query("create table chain (id serial); insert into chain values (1), (2), (3)")
    query = "select a.id, b.id b, c.id c from chain a left join chain b on b.id = a.id - 1"
    own = {"query": f"{query} left join chain c on c.id = a.id + 1", "incrementing_column_name": "id"}
    new, old = (source(postgres, name, topic_prefix=name, **own) | avro(cluster) for name in ("new", "old"))
    cluster.create_topic("old")
    cluster.produce("old", ["earlier"])

    worker = Worker(tmp_path, cluster, [new, old, sink(postgres, topics="new") | avro(cluster)]).start()
    wait_for_rows(postgres, 'select * from "new" order by id', [(1, None, 2), (2, 1, 3), (3, 2, None)])
    assert len({value[:5] for value in values(cluster, "new", 3)}) == 1

    wait(lambda: "Add c to klamm.optional.columns" in json.dumps(worker.tasks("old")))
    worker.call("PUT", "/connectors/old/config", old | {"klamm.optional.columns": "b,c"})
    assert values(cluster, "old", 4)[-2:] == values(cluster, "new", 3)[-2:]


@pytest.mark.long
def test_an_old_row_that_matches_a_query_again_is_no_restart_of_ids(tmp_path, cluster, postgres):
    postgres.query("create table jobs as select id, true as open from generate_series(1, 3) id")
    postgres.query("alter table jobs add primary key (id)")
    postgres.query("create sequence job_reads")
    query = "select * from (select * from jobs where open and (select nextval('job_reads')) > 0) j"
    connector = source(postgres, query=query, topic_prefix="jobs", incrementing_column_name="id")
    Worker(tmp_path, cluster, [connector]).start()
    payloads(cluster, "jobs", 3)

    for greatest in (1, 2):
        postgres.query(f"update jobs set open = id <= {greatest}")
        postgres.query("select setval('job_reads', 1)")
        wait(lambda: postgres.query("select 1 from job_reads where last_value > 160"))
    assert len(cluster.consume("jobs")) == 3


def test_the_remedy_for_an_open_json_schema_lets_columns_be_added(tmp_path, cluster, postgres):
    def add_column(id):
        postgres.query(f"alter table grown add c{id} int")
        postgres.query(f"insert into grown values ({id})")

    postgres.query("create table grown (id serial primary key)")
    add_column(1)
    connector = source(postgres, table_whitelist="grown") | avro(cluster)
    connector["value.converter"] = "io.confluent.connect.json.JsonSchemaConverter"
    worker = Worker(tmp_path, cluster, [connector]).start()
    values(cluster, "grown", 1)

    setting = "value.converter.object.additional.properties"
    add_column(2)
    wait(lambda: f"{setting}=false" in trace(worker, "source"))
    http("PUT", f"{cluster.registry}/config/grown-value", {"compatibility": "NONE"})
    worker.call("PUT", "/connectors/source/config", connector | {setting: False})
    wait(lambda: b"c2" in values(cluster, "grown", 2)[-1])

    http("PUT", f"{cluster.registry}/config/grown-value", {"compatibility": "BACKWARD"})
    add_column(3)
    wait(lambda: b"c3" in values(cluster, "grown", 3)[-1])


def test_rows_that_wait_for_a_time_zone_have_a_notice(tmp_path, cluster, postgres):
    postgres.query("create table tokyo (at timestamp not null)")
    postgres.query("insert into tokyo values (now() at time zone 'Asia/Tokyo'), ('9999-12-31')")
    connector = source(postgres, table_whitelist="tokyo", mode="timestamp", timestamp_column_name="at")
    worker = Worker(tmp_path, cluster, [connector]).start()
    wait(lambda: "Set db.timezone" in trace(worker, "source"))

    worker.call("PUT", "/connectors/source/config", connector | {"db.timezone": "Asia/Tokyo"})
    payloads(cluster, "tokyo", 1)
    wait(lambda: not trace(worker, "source"))


@pytest.mark.long
def test_a_stalled_source_lets_a_table_be_altered(tmp_path, cluster, postgres):
    postgres.query("create table stalled (id serial primary key, body text); insert into stalled values (0, '')")
    Worker(tmp_path, cluster, [source(postgres, table_whitelist="stalled", batch_max_rows=10)]).start()
    payloads(cluster, "stalled", 1)

    cluster.nodes[0].signal(signal.SIGSTOP)
    postgres.query("insert into stalled (body) select repeat('x', 20000) from generate_series(1, 2000)")
    wait(lambda: postgres.query("select 1 from pg_stat_activity where wait_event = 'ClientWrite'"))
    postgres.query("set lock_timeout = '100s'; alter table stalled add more int")

    cluster.nodes[0].signal(signal.SIGCONT)
    wait(lambda: cluster.count("stalled") > 2000)
    assert [row["id"] for row in payloads(cluster, "stalled", 2001)] == list(range(2001))


def test_question_marks_of_jdbc_need_java(tmp_path, cluster, postgres):
    for condition, status in [("1 > ?", 3), ("'{}'::jsonb ?? 'a'", 3), ("'{}'::jsonb ? '??'", 0)]:
        connector = source(postgres, query=f"select 1 id where {condition}", topic_prefix="marks") | BULK
        assert check(tmp_path, cluster, connector)[0] == status, condition
