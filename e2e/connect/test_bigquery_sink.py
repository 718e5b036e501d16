"""The sink for BigQuery against the emulator. Proxies add the login, quotas, row errors and lost answers."""

import base64
import datetime
import decimal
import json
from pathlib import Path
from urllib.parse import parse_qs

import pytest
from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import padding, rsa
from debezium.events import TYPED, typed_record
from harness import Process, Worker, eventually, http, install, ports
from harness.klamm import lines
from sink_helpers import DEAD_LETTERS, PLAIN_JSON, Proxy, avro, avro_values, check, committed, follow_guide, losses

KEY = rsa.generate_private_key(65537, 2048)


def grant(request):
    signed, signature = parse_qs(request.body)[b"assertion"][0].rsplit(b".", 1)
    try:
        KEY.public_key().verify(
            base64.urlsafe_b64decode(signature + b"=="), signed, padding.PKCS1v15(), hashes.SHA256()
        )
    except InvalidSignature:
        return 400, {"error": "invalid_grant", "error_description": "Invalid JWT Signature."}
    return 200, {"access_token": "dummy-token", "expires_in": 3599}


@pytest.fixture
def google(bigquery):
    """The login and the REST API. `changes` answer the next changes of tables."""

    def decide(request, forward):
        if request.path == "/token":
            return grant(request)
        if request.headers["Authorization"] != "Bearer dummy-token":
            return 401, {}
        return proxy.changes.pop(0)(request, forward) if proxy.changes and request.command != "GET" else forward()

    dataset = {"datasetReference": {"projectId": "shop", "datasetId": "lake"}}
    assert http("POST", f"{bigquery.url}/bigquery/v2/projects/shop/datasets", dataset)[0] in (200, 409)
    with Proxy(bigquery.url, decide) as proxy:
        proxy.changes = []
        yield proxy


def sink(folder, google, storage, topic, more, key=KEY):
    pem = key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    account = {"client_email": "sink@shop.example", "private_key": pem.decode(), "token_uri": f"{google.url}/token"}
    (folder / "key.json").write_text(json.dumps(account))
    own = {"name": "sink", "connector.class": "com.wepay.kafka.connect.bigquery.BigQuerySinkConnector", "topics": topic}
    own |= {"project": "shop", "defaultDataset": "lake", "keyfile": folder / "key.json"}
    return own | {"klamm.rest.url": google.url, "klamm.storage.url": storage} | more


def storage_proxy(folder, bigquery, faults):
    [port] = ports(1)
    command = [install.venv("bigquery") / "bin/python", Path(__file__).with_name("storage_write_proxy.py"), port]
    proxy = Process([*command, f"127.0.0.1:{bigquery.grpc_port}", *faults], folder / "proxy.log").start()
    proxy.wait_for_port(port)
    return proxy, f"http://127.0.0.1:{port}"


def test_a_table_is_created_and_extended(tmp_path, cluster, bigquery, google):
    fields = [
        {"name": "name", "type": "string"},
        {"name": "price", "type": {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}},
        {"name": "made", "type": {"type": "long", "logicalType": "timestamp-millis"}},
        {"name": "due", "type": {"type": "int", "logicalType": "date"}},
        {"name": "tags", "type": {"type": "array", "items": "string"}},
    ]
    row = {"name": "'); drop table x; --", "price": decimal.Decimal("-12.25"), "tags": ["a", "b"]}
    row |= {"made": datetime.datetime(2026, 1, 2, 3, 4, 5, 6000, datetime.UTC), "due": datetime.date(1969, 12, 31)}

    def patch(request, forward):
        """The emulator changes only its catalog, and not the table in its database."""
        assert json.loads(request.body)["schema"]["fields"][-1] == {
            "name": "size",
            "type": "INTEGER",
            "mode": "NULLABLE",
        }
        bigquery.query("shop", "alter table lake.shop_orders add column size int64")
        return forward()

    limited = 403, {"error": {"errors": [{"reason": "rateLimitExceeded"}]}}
    google.changes += [lambda *_: limited, lambda *_: (503, {}), lambda _, forward: forward(), patch]
    more = {"sanitizeTopics": True, "allowNewBigQueryFields": True, "kafkaKeyFieldName": "id"}
    cluster.create_topic("shop.orders")
    Worker(tmp_path, cluster, [sink(tmp_path, google, bigquery.grpc, "shop.orders", avro(cluster) | more)]).start()
    for count, version in enumerate([fields, [*fields, {"name": "size", "type": "int", "default": 0}]], 1):
        [value] = avro_values(cluster, "shop.orders", version, [row | {"size": 7}])
        cluster.produce("shop.orders", [{"key": f"k{count}", "value": value}])
        eventually("the record is committed", lambda count=count: committed(cluster, "sink") == count)
    columns = "name, price = -12.25, unix_millis(made), due, array_length(tags), id, size"
    same = (row["name"], "true", "1767323045006", "1969-12-31", "2")
    found = bigquery.query("shop", f"select {columns} from lake.shop_orders order by id")
    assert found == [(*same, "k1", None), (*same, "k2", "7")]
    assert not google.changes


def test_only_a_column_without_a_field_gets_its_default(tmp_path, cluster, bigquery, google):
    def describe(request, forward, decide=google.decide):
        """The emulator stores no defaults."""
        if not request.path.split("?")[0].endswith("/tables/defaults"):
            return decide(request, forward)
        table = json.loads(forward()[1])
        table["schema"]["fields"][1]["defaultValueExpression"] = "'new'"
        return 200, table

    bigquery.query("shop", "create table lake.defaults (id string, state string)")
    google.decide = describe

    proxy, storage = storage_proxy(tmp_path, bigquery, ["nulls", "nulls"])
    cluster.create_topic("defaults")
    cluster.produce("defaults", ['{"id":"null","state":null}', '{"id":"absent"}'])
    Worker(tmp_path, cluster, [sink(tmp_path, google, storage, "defaults", PLAIN_JSON)]).start()

    eventually("both are committed", lambda: committed(cluster, "sink") == 2)
    requests = [line for line in proxy.output().splitlines() if line.startswith("[")]
    assert requests == ['[{"id": "null"}] state', '[{"id": "absent"}]']


def test_a_column_is_widened_when_a_value_needs_it(tmp_path, cluster, bigquery, google):
    statements = []

    def alter(request, _):
        """The emulator cannot change a type. The first statement outlasts its request, and the second is refused."""
        assert request.path == "/bigquery/v2/projects/shop/queries"
        statements.append(json.loads(request.body)["query"])
        if len(statements) > 1:
            return 403, {"error": {"message": "no bigquery.jobs.create permission"}}

        bigquery.query("shop", "drop table lake.wider")
        bigquery.query("shop", "create table lake.wider (n numeric)")
        return 200, {"jobComplete": False}

    bigquery.query("shop", "create table lake.wider (n int64)")
    google.changes += [alter] * 3
    _, url = storage_proxy(tmp_path, bigquery, ["none", "type"])
    cluster.create_topic("wider")
    http("PUT", f"{cluster.registry}/config", {"compatibility": "NONE"})
    more = avro(cluster) | DEAD_LETTERS | {"allowNewBigQueryFields": True}
    worker = Worker(tmp_path, cluster, [sink(tmp_path, google, url, "wider", more)]).start()

    def send(kind, number):
        cluster.produce("wider", avro_values(cluster, "wider", [{"name": "n", "type": kind}], [{"n": number}]))
        eventually("the record is committed", lambda: committed(cluster, "sink") == cluster.count("wider"))

    send("long", 1)
    for scale, number, count in [(2, "1.25", 1), (12, "2.5", 1), (12, "1e-12", 2), (12, "2e-12", 2)]:
        send({"type": "bytes", "logicalType": "decimal", "precision": 20, "scale": scale}, decimal.Decimal(number))
        assert len(statements) == count

    start = "ALTER TABLE `shop.lake.wider` ALTER COLUMN `n` SET DATA TYPE"
    assert statements == [f"{start} NUMERIC", f"{start} BIGNUMERIC"]
    assert [float(n) for (n,) in bigquery.query("shop", "select n from lake.wider order by n")] == [1.25, 2.5]
    assert cluster.count("dead") == 2
    [notice] = eventually("the refusal is reported", lambda: losses(worker, "sink", "notices"))
    assert statements[1] in notice["problem"] and "jobs.create" in notice["problem"]


def test_debeziums_types_get_the_columns_of_java(tmp_path, cluster, bigquery, google):
    kinds = []

    def create(request, forward):
        """The emulator cannot create a BIGNUMERIC."""
        kinds.extend(column["type"] for column in json.loads(request.body)["schema"]["fields"])
        return forward(request.body.replace(b"BIGNUMERIC", b"NUMERIC"))

    google.changes.append(create)
    cluster.create_topic("changes")
    cluster.produce("changes", [typed_record(TYPED | {"nothing": ("Empty", "struct", {})})])
    Worker(tmp_path, cluster, [sink(tmp_path, google, bigquery.grpc, "changes", {})]).start()
    eventually("the record is committed", lambda: committed(cluster, "sink") == 1)

    assert kinds == ["DATE", "TIME", "TIMESTAMP", "TIMESTAMP", "BIGNUMERIC"]
    columns = "born, clock, unix_micros(made), made = seen, amount = -12.345"
    found = bigquery.query("shop", f"select {columns} from lake.changes")
    assert found == [("9999-12-31", "12:34:56.000007", "1700000000123456", "true", "true")]


def test_structs_and_maps_are_nested_messages(tmp_path, cluster, bigquery, google):
    """The emulator cannot append to a RECORD, or create one with the field `offset`. So the proxies answer."""

    def create(request, _):
        bigquery.query("shop", "create table lake.nested (unused int64)")
        return 200, request.body

    google.changes.append(create)
    point = {"type": "record", "name": "Point", "fields": [{"name": "x", "type": "double"}]}
    route = {
        "type": "record",
        "name": "Route",
        "fields": [{"name": "stops", "type": {"type": "array", "items": point}}],
    }
    fields = [{"name": "route", "type": route}, {"name": "labels", "type": {"type": "map", "values": "string"}}]
    row = {"route": {"stops": [{"x": 0.5}, {"x": 0.0}]}, "labels": {"a": "b"}}
    cluster.create_topic("nested")
    cluster.produce("nested", avro_values(cluster, "nested", fields, [row]))
    proxy, url = storage_proxy(tmp_path, bigquery, ["decode"])
    more = avro(cluster) | {"kafkaDataFieldName": "origin"}
    Worker(tmp_path, cluster, [sink(tmp_path, google, url, "nested", more)]).start()
    eventually("the record is committed", lambda: committed(cluster, "sink") == 1)
    [[decoded]] = [json.loads(line) for line in proxy.output().splitlines() if line.startswith("[{")]
    assert int(decoded["origin"].pop("insertTime")) > 0
    origin = {"topic": "nested", "partition": "0", "offset": "0"}
    assert decoded == row | {"labels": [{"key": "a", "value": "b"}], "origin": origin}


def test_faults_double_nothing_and_bad_rows_go_alone(tmp_path, cluster, bigquery, google):
    bigquery.query("shop", "create table lake.events (n int64 not null, text string)")
    faults = ["lost", "quota", "none", "down", "lost", "none", "schema", "expired"]
    proxy, url = storage_proxy(tmp_path, bigquery, faults)
    bad = [{"n": 0, "text": "refuse me"}, {"n": "text"}, {"text": "no n"}, {"n": 0, "unknown": 1}]
    cluster.create_topic("events")
    connector = sink(tmp_path, google, url, "events", PLAIN_JSON | DEAD_LETTERS)
    Worker(tmp_path, cluster, [connector]).start()
    for turn, row in enumerate(bad):
        good = [{"n": n, "text": "x" * (900_000 if turn == 3 else 1)} for n in range(turn * 12, turn * 12 + 12)]
        cluster.produce("events", map(json.dumps, [*good[:5], row, *good[5:]]))
        eventually("the records are committed", lambda turn=turn: committed(cluster, "sink") == (turn + 1) * 13)
    assert [line for line in proxy.output().splitlines() if line in faults][: len(faults)] == faults
    assert bigquery.query("shop", "select n from lake.events order by n") == [(str(n),) for n in range(48)]
    assert [json.loads(record.value()) for record in cluster.consume("dead")] == bad


@pytest.mark.long
def test_a_kill_loses_no_row_and_repeats_only_the_last_batch(tmp_path, cluster, bigquery, google):
    def rows():
        return [int(n) for (n,) in bigquery.query("shop", "select n from lake.killed order by n")]

    bigquery.query("shop", "create table lake.killed (n int64 not null)")
    _, url = storage_proxy(tmp_path, bigquery, ["none", "held"])
    cluster.create_topic("killed")
    cluster.produce("killed", [json.dumps({"n": n}) for n in range(10)])
    worker = Worker(tmp_path, cluster, [sink(tmp_path, google, url, "killed", PLAIN_JSON)]).start()
    eventually("the first records are committed", lambda: committed(cluster, "sink") == 10)

    cluster.produce("killed", [json.dumps({"n": 10})])
    eventually("a row is written without an answer", lambda: 10 in rows())
    cluster.produce("killed", [json.dumps({"n": n}) for n in range(11, 20)])
    worker.kill()

    worker.start()
    eventually("all is committed", lambda: committed(cluster, "sink") == 20)
    assert rows() in (list(range(20)), sorted([*range(20), 10]))


def test_the_check_explains_keys_and_datasets(tmp_path, cluster, bigquery, google):
    assert check(tmp_path, cluster, sink(tmp_path, google, bigquery.grpc, "t", {})) == (0, "")
    for more, key, expected in [
        ({}, rsa.generate_private_key(65537, 2048), "Invalid JWT Signature"),
        ({"keyfile": "absent.json"}, KEY, "keyfile: the file cannot be read"),
        ({"defaultDataset": "lak"}, KEY, "has no dataset lak. The account sees: lake"),
        ({"autoCreateTables": False}, KEY, "the table lake.t does not exist"),
        ({"topics": "a.b"}, KEY, "sanitizeTopics"),
    ]:
        code, report = check(tmp_path, cluster, sink(tmp_path, google, bigquery.grpc, "t", more, key))
        assert code == 2 and expected in report and "PRIVATE KEY" not in report, report
    code, report = check(tmp_path, cluster, sink(tmp_path, google, bigquery.grpc, "t", {"upsertEnabled": True}))
    assert code == 3 and "upsertEnabled: needs Kafka's Java worker" in report, report


@pytest.mark.parametrize("bad", [{"n": "text"}, {"n": 0, "text": "refuse me"}], ids=["unfit", "refused"])
def test_restarts_of_a_failed_task_double_nothing(tmp_path, cluster, bigquery, google, bad):
    topic = f"failing{len(bad)}"
    bigquery.query("shop", f"create table lake.{topic} (n int64, text string)")
    cluster.create_topic(topic)
    cluster.produce(topic, map(json.dumps, [{"n": 1}, bad, {"n": 2}]))
    _, url = storage_proxy(tmp_path, bigquery, [])
    worker = Worker(tmp_path, cluster, [sink(tmp_path, google, url, topic, PLAIN_JSON)])
    for _ in range(2):
        worker.start()
        eventually("the task fails", lambda: [task["state"] for task in worker.tasks("sink")] == ["FAILED"])
        worker.stop()
    assert bigquery.query("shop", f"select n from lake.{topic}") in ([], [("1",)])


def test_the_guide_works(tmp_path, cluster, bigquery, google):
    dataset = {"datasetReference": {"projectId": "acme-123", "datasetId": "shop"}}
    assert http("POST", f"{bigquery.url}/bigquery/v2/projects/acme-123/datasets", dataset)[0] == 200
    endpoints = {name: url for name, url in sink(tmp_path, google, bigquery.grpc, "", {}).items() if "klamm." in name}
    cluster.create_topic("orders")
    cluster.produce("orders", avro_values(cluster, "orders", [{"name": "id", "type": "long"}], [{"id": 7}]))
    changes = {"http://localhost:8081": cluster.registry, "keyfile=": lines(endpoints) + "keyfile="}
    follow_guide(tmp_path, cluster, ["native-worker", "sink-bigquery"], changes)
    eventually("the row is there", lambda: bigquery.query("acme-123", "select id from shop.orders") == [("7",)])
