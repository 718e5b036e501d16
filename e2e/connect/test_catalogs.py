"""Tables in Iceberg REST catalogs: logins, the keys that catalogs hand out, and locations."""

import json
import time
import zlib
from pathlib import Path

import pyarrow
import pyarrow.parquet
import pytest
from catalog_mocks import REGION, SECRET, Catalog, Store, Vendor, error
from harness import Worker, azure, eventually
from harness.processes import DIRECT
from pyiceberg.catalog.rest import RestCatalog
from table_readers import columns, hudi, sink, wait_for

NOWHERE = {"GOOGLE_BEARER_TOKEN": "dummy", "GOOGLE_BASE_URL": "http://127.0.0.1:1"}
NOWHERE |= {"AZURE_STORAGE_ACCOUNT_KEY": "dGVzdA==", "AZURE_STORAGE_ENDPOINT": "http://127.0.0.1:1"}
OAUTH = {"credential": f"me:{SECRET}", "header.Realm": "a"}


class Orders:
    """The topic `orders`, and a worker that writes it to a catalog."""

    def __init__(self, folder, cluster, url, properties=None, env=None, **settings):
        cluster.create_topic("orders")
        self.cluster = cluster
        self.count = 0
        self.connector = sink("orders", None, table_catalog_uri=url, table_snapshot_retention_ms=0, **settings)
        self.connector |= {f"table.catalog.{name}": value for name, value in (properties or {}).items()}
        self.worker = Worker(folder / "worker", cluster, [self.connector], env=NOWHERE | (env or {})).start()

    def send(self):
        self.cluster.produce("orders", [{"key": str(self.count), "value": json.dumps({"id": self.count})}])
        self.count += 1

    def add(self, commits=1):
        for _ in range(commits):
            self.send()
            self.wait()

    def wait(self, **wanted):
        return wait_for(self.worker, self.connector, rows=self.count, **wanted)

    def wait_for_cause(self, text):
        eventually(f"the task shows {text}", lambda: text in str(self.worker.tasks(self.connector["name"])))
        self.check_secrets()

    def check_secrets(self):
        name = self.connector["name"]
        paths = [f"/tables/{name}", f"/connectors/{name}/status", "/iceberg/v1/config"]
        paths.append("/iceberg/v1/namespaces/klamm/tables/orders")
        assert SECRET not in str([self.worker.call("GET", path) for path in paths]) + self.worker.output()

    def finish(self, read):
        self.check_secrets()
        assert self.worker.stop() == 0
        assert columns(read(), "id") == [(n,) for n in range(self.count)]


def own_keys(store):
    store.keys["own"] = ""
    secrets = dict.fromkeys(["AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"], f"own-{SECRET}")
    return secrets | {"AWS_ACCESS_KEY_ID": "own", "AWS_REGION": REGION, "AWS_ENDPOINT_URL": store.url}


def scan(client, name="klamm.orders"):
    return lambda: client.load_table(name).scan().to_arrow().to_pylist()


@pytest.mark.parametrize(
    ("service", "prefix", "location"),
    [("glue", "catalogs/1:a", None), ("s3tables", "arn%3Aaws%3As3tables%3Abucket%2Fa", "s3://{}--table-s3")],
)
def test_amazons_catalogs_get_signatures(tmp_path, cluster, service, prefix, location):
    store = Store()
    catalog = Catalog(location, "another-service", prefix, store=store)
    catalog.namespaces["klamm"] = {"location": "s3://lake/klamm.db/"}
    properties = {"rest.sigv4-enabled": "true", "rest.signing-name": service, "warehouse": "arn:aws:bucket/a b"}
    orders = Orders(tmp_path, cluster, catalog.url, properties, own_keys(store))
    orders.wait_for_cause("wrong signature")

    catalog.login = service
    cluster.produce("orders", ["bad"])
    orders.add(3)
    assert orders.wait(badRecords=1)["location"] == (location or "s3://lake/klamm.db/{}").format("orders")
    orders.finish(lambda: catalog.rows("orders", tmp_path))
    assert store.refused == []


@pytest.mark.parametrize("scheme", ["s3a", pytest.param("gs", marks=pytest.mark.long)])
def test_the_keys_of_a_catalog_are_renewed(tmp_path, cluster, scheme):
    store = Store()
    catalog = Catalog(scheme + "://lake/{}", "oauth", "shop", Vendor(store), store)
    orders = Orders(tmp_path, cluster, catalog.url, OAUTH, table_namespace="a.b")
    orders.add(2)
    assert len(set(store.writers)) == 1

    # The keys end before their time. The next ones are replaced before the store refuses them.
    catalog.vend.seconds = 2
    store.keys.clear()
    orders.add()
    eventually("the worker takes further keys", lambda: orders.add() or len(set(store.writers)) > 2)
    assert store.refused == store.writers[:1]

    orders.finish(lambda: catalog.rows("orders", tmp_path))
    assert catalog.logins == 1 and "(403" not in orders.worker.output()
    assert catalog.tables["orders"][1].current_snapshot().manifest_list.startswith(f"{scheme}://lake/orders/")


@pytest.mark.parametrize("delegation", ["", "vended-credentials"])
def test_keys_of_the_worker_that_work_come_first(tmp_path, cluster, delegation):
    store = Store()
    catalog = Catalog("s3://lake/{}", vend=Vendor(store), store=store)
    properties = {"header.X-Iceberg-Access-Delegation": delegation}
    orders = Orders(tmp_path, cluster, catalog.url, properties, own_keys(store))
    orders.add()
    assert {key == "own" for key in store.writers} == {not delegation}


def test_a_refused_renewal_sends_no_file_to_another_server(tmp_path, cluster):
    store = Store()
    other = Store()
    catalog = Catalog("s3://lake/{}", vend=Vendor(store), store=store)
    orders = Orders(tmp_path, cluster, catalog.url, env=own_keys(other))
    orders.add()

    catalog.vend = None
    store.keys.clear()
    orders.send()
    eventually("the worker reports it", lambda: "no credentials are available" in orders.worker.output())
    catalog.vend = Vendor(store)
    orders.wait()
    orders.finish(lambda: catalog.rows("orders", tmp_path))
    assert other.objects == {}


def test_a_refused_login_shows_no_secret(tmp_path, cluster):
    catalog = Catalog(f"{tmp_path}/{{}}", "oauth")
    Orders(tmp_path, cluster, catalog.url, OAUTH | {"credential": f"me:a+/{SECRET}"}).wait_for_cause("invalid_client")


@pytest.mark.long
def test_commits_without_an_outcome_count_once(tmp_path, cluster):
    catalog = Catalog(f"file:{tmp_path}/{{}}", "oauth")
    catalog.token_seconds = 1
    orders = Orders(tmp_path, cluster, catalog.url, OAUTH)
    orders.add()

    late = []
    times = []
    for faults in [
        [lambda commit: commit() and error(500, "done")],
        [lambda commit: commit() and (None, None, None)],
        [lambda _: error(502, "not done")],
        [lambda commit: late.append(commit) or error(504, "later"), lambda commit: late.pop()() and commit()],
        [
            lambda _: times.append(time.monotonic()) or error(429, "wait", Retry_After=1),
            lambda _: times.append(time.monotonic()) or (400, {}, {"x-amzn-ErrorType": "ThrottlingException"}),
        ],
    ]:
        catalog.faults += faults
        orders.add()
    assert times[1] - times[0] >= 1 and catalog.logins > 1
    assert "WARN" not in "".join(line for line in orders.worker.output().splitlines() if "the catalog" in line)

    catalog.faults = [lambda commit: error(500, f"down for {SECRET}-{catalog.logins}")] * 1000
    orders.send()
    orders.wait_for_cause("down for [hidden]")
    catalog.faults = []
    orders.wait()
    catalog.login = None
    orders.finish(scan(catalog.client()))
    assert not (tmp_path / "worker/file:").exists()


@pytest.mark.long
@pytest.mark.parametrize("mode", ["append", "upsert"])
def test_files_outside_of_the_location(tmp_path, cluster, mode):
    catalog = Catalog(f"file://{tmp_path}/{{}}")
    orders = Orders(tmp_path, cluster, catalog.url, table_mode=mode)
    orders.add()

    added = tmp_path / "added 100%25.parquet"
    pyarrow.parquet.write_table(pyarrow.table({"id": [1]}), added)
    with catalog.client().load_table("klamm.orders").transaction() as change:
        change.add_files([f"file:{added}"])
        change.set_properties({"write.data.path": f"file:{tmp_path}/rows/", "write.metadata.path": f"{tmp_path}/lists"})
    orders.count += 1
    orders.add(11)

    orders.finish(scan(catalog.client()))
    table = catalog.client().load_table("klamm.orders")
    folders = {Path(task.file.file_path.removeprefix("file:")).parent for task in table.scan().plan_files()}
    assert folders == {tmp_path, tmp_path / "rows"}
    assert table.current_snapshot().manifest_list.startswith(f"file://{tmp_path}/lists/")
    assert len(list(tmp_path.glob("rows/*.parquet"))) < 8, "merged files are deleted"


def test_a_table_in_a_bucket_writes_no_local_file(tmp_path, cluster):
    store = Store()
    catalog = Catalog(None, store=store)
    properties = {"location": "s3://lake", "table-default.write.data.path": f"{tmp_path}/rows"}
    orders = Orders(tmp_path, cluster, catalog.url, properties, own_keys(store))
    orders.send()
    orders.wait_for_cause("is not in s3://lake/orders")
    assert not (tmp_path / "rows").exists()


def test_the_namespaces_of_the_worker_have_no_children(tmp_path, cluster):
    cluster.create_topic("orders")
    connector = sink("orders", tmp_path / "lake")
    worker = Worker(tmp_path / "worker", cluster, [connector]).start()
    wait_for(worker, connector)
    assert RestCatalog("worker", uri=f"{worker.url}/iceberg").list_namespaces("klamm") == []
    assert worker.call("GET", "/iceberg/v1/namespaces?parent=") == (200, {"namespaces": [["klamm"]]})
    assert worker.call("GET", "/iceberg/v1/namespaces?pageToken=&parent=other")[0] == 404


def test_hudi_has_its_checksum_and_its_folders(tmp_path, cluster):
    cluster.create_topic("orders")
    connector = sink("orders", tmp_path, "Hudi", table_partition_by="city")
    worker = Worker(tmp_path / "worker", cluster, [connector])
    properties = tmp_path / "tables/orders/.hoodie/hoodie.properties"
    for count in (1, 2):
        cluster.produce("orders", [json.dumps({"city": "Köln/Bonn"})])
        location = wait_for(worker.start(), connector, rows=count)["location"]
        assert worker.stop() == 0
        assert columns(hudi(location), "city") == [("Köln/Bonn",)] * count

        # Earlier versions wrote the file without its last line.
        *lines, last = properties.read_text().splitlines(keepends=True)
        assert last == f"hoodie.table.checksum={zlib.crc32(b'.orders')}\n"
        properties.write_text("".join(lines))
    assert [path.name for path in tmp_path.glob("tables/orders/city=*")] == ["city=Köln%2FBonn"]


@pytest.mark.long
def test_azure_takes_the_signature_of_a_catalog(tmp_path, cluster):
    def vend(location):
        keys = {f"adls.sas-token.{host}": azure.signature(rights), f"adls.connection-string.{host}": server.endpoint}
        return {"storage-credentials": [{"prefix": location, "config": keys}]}

    def read(url):
        path = url.removeprefix(f"abfss://lake@{host}/")
        return DIRECT.open(f"{server.endpoint}/lake/{path}?{azure.signature()}").read()

    host = f"{azure.ACCOUNT}.dfs.core.windows.net"
    server = azure.Azurite(tmp_path).start()
    server.create_container("lake")
    rights = "rl"
    catalog = Catalog(f"abfss://lake@{host}/{{}}", vend=vend)
    orders = Orders(tmp_path, cluster, catalog.url)
    orders.send()
    orders.wait_for_cause("403")

    rights = "rwdlc"
    orders.add(11)
    orders.finish(lambda: catalog.rows("orders", tmp_path, read))
    assert len([name for name in server.blobs("lake") if name.endswith(".parquet")]) < 8, "merged files are deleted"
    assert "sig=" not in orders.worker.output()


@pytest.mark.long
def test_the_catalog_of_seaweed_takes_signatures(tmp_path, cluster, seaweed):
    seaweed.shell("s3tables.bucket -create -name shop -account admin")
    url = f"http://127.0.0.1:{seaweed.ports['s3.port.iceberg']}"
    properties = {"rest.sigv4-enabled": "true", "rest.signing-name": "s3", "rest.signing-region": "us-east-1"}
    properties |= {"prefix": "shop", "s3.endpoint": seaweed.endpoint, "s3.region": "us-east-1"}
    orders = Orders(tmp_path, cluster, url, properties)
    cluster.produce("orders", ["bad"])
    orders.add(10)
    orders.wait(badRecords=1)
    orders.finish(scan(RestCatalog("seaweed", uri=url, **properties)))
