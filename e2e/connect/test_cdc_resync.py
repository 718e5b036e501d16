"""Verify, repair and resync from the command line, the console and a manifest."""

import html
import json
import random
import re
import shlex
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from pathlib import Path
from threading import Event
from urllib.parse import urlencode

import pytest
from cdc.connectors import JSON, connector, wait_until_healthy
from cdc.databases import start_database
from harness import Worker, eventually, http, klamm, ports
from replication.replicas import DatabaseCopy, LakeTable
from replication.sources import Debezium
from sink_helpers import trace
from test_console_forms import start_console
from test_jdbc_copies import connect
from test_worker_group import GROUP

TOPIC = "db.public.orders"
GUIDE = Path(__file__).parents[2] / "docs/guides/resync.md"


class Shop:
    """A table with a JDBC copy and a lakehouse table."""

    def __init__(self, folder):
        self.database = start_database(folder / "database", "postgres")
        self.database.query("create table orders (id int primary key, price int)")
        self.database.query("insert into orders select i, i from generate_series(1, 100) i")
        self.source = connector(self.database, ["orders"])

        self.jdbc = DatabaseCopy(self.database, TOPIC, Debezium.sink_settings)
        self.lake = LakeTable(folder, TOPIC, "Iceberg", table_mode="changes")
        self.lake.name = self.lake.connector["name"] = "lake"
        self.copies = [self.jdbc, self.lake]

    def start(self, folder, cluster, settings=None):
        cluster.create_topic(TOPIC, 3)
        self.worker = Worker(folder, cluster, settings=settings).start()
        for config in [self.source, *(copy.connector for copy in self.copies)]:
            assert self.worker.call("PUT", f"/connectors/{config['name']}/config", config)[0] == 201
        self.wait_until_equal()
        return self.worker

    def change_silently(self, sql):
        publish = "alter publication publication0 set (publish = '{}')"
        self.database.query(f"{publish.format('')}; {sql}; {publish.format('insert, update, delete, truncate')}")

    def wait_until_equal(self):
        rows = [{"id": id, "price": price} for id, price in self.database.query("select * from orders")]
        eventually("the copies are equal", lambda: not any(copy.differences(rows) for copy in self.copies))

    @contextmanager
    def under_load(self):
        """Writes and deletes the keys from 51 on."""
        done = Event()

        def write():
            dice = random.Random(1)
            with closing(self.database.connect()) as session:
                while not done.wait(0.02):
                    id, price = dice.randint(51, 120), dice.randint(0, 10**6)
                    upsert = f"insert into orders values ({id}, {price}) on conflict (id) do update set price = {price}"
                    session.cursor().execute(upsert if price % 3 else f"delete from orders where id = {id}")

        with ThreadPoolExecutor() as pool:
            writer = pool.submit(write)
            try:
                yield
            finally:
                done.set()
                writer.result()


@pytest.fixture
def shop(tmp_path):
    return Shop(tmp_path)


def without_times(text):
    return " ".join(re.sub(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ", "(time)", text).split())


def test_the_commands_of_the_guide(tmp_path, cluster, shop):
    shop.source["name"] = "shop"
    shop.copies = [shop.lake]
    worker = shop.start(tmp_path / "worker", cluster)
    shop.change_silently("delete from orders where id = 1; update orders set price = 0 where id = 2")

    steps = re.findall(r"^\$ klamm connect (.*)\n((?:[^$`].*\n)*)", GUIDE.read_text(), re.MULTILINE)
    outcomes = [(1, 100, 100), (0, 100, 100), (0, 99, 100), (0, 99, 100), (0, 99, 100), (0, 99, 199)]
    for (line, shown), (code, rows, records) in zip(steps, outcomes, strict=True):
        printed = connect(worker, *shlex.split(line, comments=True), code=code)
        assert without_times(shown) in without_times(printed)
        assert (len(shop.lake.read()), cluster.count(TOPIC)) == (rows, records)

    assert "no table order " in connect(worker, "resync", "shop", "order", "--execute", code=1)


@pytest.mark.long
def test_two_workers_find_and_repair_only_real_differences_under_load(tmp_path, cluster, shop):
    shop.jdbc.connector |= {"tasks.max": 3, "transforms.t.add.fields": "op,source.ts_ms"}
    other = Worker(tmp_path / "other", cluster, settings=GROUP).start()
    worker = shop.start(tmp_path / "worker", cluster, GROUP)

    with shop.under_load():
        connect(worker, "verify", "source")

        shop.change_silently("update orders set id = 0 where id = 1; update orders set price = 0 where id = 2")
        connect(other, "verify", "source", code=1)
        reports = worker.call("GET", "/connectors/source/verify")[1]["tables"]
        found = [sorted((one["kind"], one["key"], *one["columns"]) for one in each["differences"]) for each in reports]
        assert found == [[("changed", "id=2", "price"), ("extra", "id=1"), ("missing", "id=0")]] * 2, reports

        # The load brings these keys back while the resync deletes them.
        shop.change_silently("delete from orders where id > 50")
        assert other.call("POST", "/connectors/source/resync", {"tables": ["orders"]})[0] == 202
        other.kill()
        wait_until_healthy(worker)
        connect(worker, "verify", "source")
    shop.wait_until_equal()


@pytest.mark.long
def test_a_row_of_an_application_needs_consent_in_the_console(tmp_path, cluster, shop):
    shop.copies = [shop.jdbc]
    worker = shop.start(tmp_path / "worker", cluster)
    url = start_console(tmp_path, cluster, [worker], []) + "/connectors/source"
    shop.database.query(f"insert into {shop.jdbc.name} values (777, 0)")

    def post(**fields):
        return http("POST", url, urlencode(fields).encode(), {"Accept": "text/plain"})[0]

    def wait_for_page(text):
        return eventually(text, lambda: text in (page := html.unescape(http("GET", url)[1])) and page)

    def resync(reason):
        assert post(do="resync", tables="orders") < 400
        eventually("the sink asks", lambda: reason in trace(worker, shop.jdbc.name))
        assert len(shop.jdbc.read()) == 101
        return re.search(r'name="id" value="(\w+)"', wait_for_page(": id=777"))[1]

    assert post(do="verify") < 400
    wait_for_page("id=777 is only in the copy")

    first = resync("nothing shows that this source wrote")
    assert post(do="keep-rows", table="public.orders", id=first) < 400
    eventually("the notice ends", lambda: not trace(worker, shop.jdbc.name))

    second = resync("an earlier resync or repair has kept rows")
    assert post(do="delete-rows", table="public.orders", id=first, sink=shop.jdbc.name) >= 400
    assert post(do="delete-rows", table="public.orders", id=second, sink=shop.jdbc.name) < 400
    shop.wait_until_equal()
    wait_until_healthy(worker)


@pytest.mark.long
def test_rows_need_consent_in_a_table_of_the_user_without_klamm_keys(tmp_path, cluster, shop):
    shop.database.query(f"create table {shop.jdbc.name} (like orders including all)")
    shop.jdbc.connector |= {"auto.create": False, "auto.evolve": False}
    shop.copies = [shop.jdbc]
    worker = shop.start(tmp_path / "worker", cluster)
    shop.change_silently("delete from orders where id = 1")
    shop.database.query(f"insert into {shop.jdbc.name} values (777, 0)")
    assert "only with --delete-in" in connect(worker, "resync", "source", "orders")

    assert "nothing shows that this source wrote" in connect(worker, "resync", "source", "orders", "--execute", code=1)
    assert len(shop.jdbc.read()) == 101
    connect(worker, "resync", "source", "orders", "--execute", "--delete-in", shop.jdbc.name)
    shop.wait_until_equal()


@pytest.mark.long
def test_a_clean_comparison_clears_the_notice_of_the_source(tmp_path, cluster, shop):
    shop.source["klamm.repair"] = "manual"
    worker = shop.start(tmp_path / "worker", cluster)
    shop.database.query("alter table orders alter price type int using abs(price)")
    eventually("the source warns", lambda: "may differ" in trace(worker, "source"))

    for copy in shop.copies:
        connect(worker, "verify", copy.name)
    wait_until_healthy(worker)


@pytest.mark.long
def test_each_value_of_the_annotation_acts_once(tmp_path, shop):
    broker, registry, port = ports(3)
    shop.copies = [shop.lake]
    shop.source |= {"key.converter": JSON, "value.converter": JSON}

    def resource(kind, spec, **metadata):
        return json.dumps({"apiVersion": "klamm.dev/v1alpha1", "kind": kind, "metadata": metadata, "spec": spec})

    def up(value):
        cluster = {"pools": [{"name": "brokers", "replicas": 1, "storage": {"size": "1Gi"}}]}
        documents = [resource("Cluster", cluster | {"listeners": [{"name": "plain", "port": broker}]}, name="shop")]
        for config, annotations in (shop.source, {"klamm.dev/resync": value}), (shop.lake.connector, {}):
            spec = {"clusterRef": {"name": "shop"}, "class": config["connector.class"], "config": config}
            documents.append(resource("Connector", spec, name=config["name"], annotations=annotations))
        (tmp_path / "shop.yaml").write_text("\n---\n".join(documents))

        line = f"up --detach -f shop.yaml --no-console --registry-port {registry} --connect-port {port}"
        klamm(*line.split(), cwd=tmp_path)
        shop.wait_until_equal()
        return [one["id"] for one in http("GET", f"http://localhost:{port}/connectors/source/resync")[1]["tables"]]

    try:
        assert up("") == []
        shop.change_silently("delete from orders where id = 1")
        first, second, reverted = (up(f"orders at={day}") for day in (1, 2, 1))
        assert first != second == reverted
    finally:
        klamm("down", cwd=tmp_path, check=False)


@pytest.mark.long
def test_a_row_that_the_sink_rejects_fails_the_resync(tmp_path, cluster, shop):
    shop.copies = [shop.jdbc]
    shop.jdbc.connector |= {"errors.tolerance": "all", "errors.log.enable": True}
    worker = shop.start(tmp_path / "worker", cluster)
    shop.database.query(f"alter table {shop.jdbc.name} add constraint cheap check (price < 500)")
    shop.change_silently("delete from orders where id = 1; update orders set price = 500 where id = 2")

    assert "has skipped a row" in connect(worker, "resync", "source", "orders", "--execute", code=1)
    eventually("the sink warns", lambda: "is not complete" in trace(worker, shop.jdbc.name))
    assert len(shop.jdbc.read()) == 100

    shop.database.query(f"alter table {shop.jdbc.name} drop constraint cheap")
    connect(worker, "resync", "source", "orders", "--execute")
    shop.wait_until_equal()


@pytest.mark.long
def test_a_table_without_a_topic_is_reported_and_repaired_before_the_commit_interval(tmp_path, cluster, shop):
    shop.database.query("create table blank (id int primary key)")
    source = connector(shop.database, ["orders", "blank"]) | {"snapshot.mode": "no_data"}
    lake = shop.lake.connector | {"topics.regex": r"db\.public\..*", "table.commit.interval.ms": 600_000}
    del lake["topics"]
    shop.copies = [shop.lake]
    worker = Worker(tmp_path / "worker", cluster, [source, lake]).start()
    eventually("the source streams", lambda: shop.database.query("select 1 from pg_replication_slots where active"))

    printed = connect(worker, "verify", "lake", code=1)
    assert "public.orders is not compared: it has no topic" in printed
    assert "blank" not in printed

    connect(worker, "resync", "source", "orders", "--execute")
    shop.wait_until_equal()
    connect(worker, "verify", "lake")
