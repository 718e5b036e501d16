"""The console's forms for connectors, with real workers. e2e/clients/console/forms.js uses them in Chromium."""

import json
import os
import re
import shutil
import subprocess
from decimal import Decimal
from pathlib import Path
from urllib.parse import urlencode

import pytest
import table_readers
from harness import Process, Worker, http, install, ports, program
from test_worker_group import java_worker

ROOT = Path(__file__).parents[2]
SCRIPTS = ROOT / "e2e/clients/console"


def node_modules():
    def make(folder):
        folder.mkdir()
        for name in ("package.json", "package-lock.json"):
            shutil.copy(SCRIPTS / name, folder)
        install.fetch("npm", "ci", "--silent", "--ignore-scripts", "--no-audit", "--no-fund", "--prefix", folder)

    return install.once("console", (SCRIPTS / "package-lock.json").read_text(), make) / "node_modules"


def start_console(folder, cluster, workers, options):
    [port] = ports(1)
    command = [program("klamm"), "console", f"--listen=127.0.0.1:{port}", f"--bootstrap={cluster.bootstrap}"]
    command += [f"--registry={cluster.registry}", "--name=shop", *(f"--connect={one.url}" for one in workers)]
    console = Process([*command, *options], folder / "console.log")
    console.start()
    console.wait_for_port(port)
    return f"http://localhost:{port}"


def browse(check, folder, cluster, workers, options=(), **given):
    url = start_console(folder, cluster, workers, options)
    given |= {"url": url, "workers": [one.url for one in workers], "folder": str(folder)}
    env = os.environ | {"NODE_PATH": str(node_modules())}
    subprocess.run(["node", SCRIPTS / "forms.js", check, json.dumps(given)], env=env, check=True)


def test_a_new_version_gets_the_metadata_with_its_own_number(tmp_path, cluster):
    versions = f"{cluster.registry}/subjects/weights/versions"
    properties = {"owner": "ann", "confluent:version": "1"}
    assert http("POST", versions, {"schema": '"int"', "metadata": {"properties": properties}})[0] == 200

    (tmp_path / "applied.json").write_text(json.dumps({"subjects": {"weights": "weights.yaml"}}))
    url = start_console(tmp_path, cluster, [], [f"--applied={tmp_path}/applied.json"])

    def send(**fields):
        body = urlencode({"subject": "weights", "format": "AVRO", "schema": '"long"', **fields})
        return http("POST", f"{url}/new-schema", body.encode(), {"Accept": "text/plain"})

    # The script takes only the form from the answer.
    form = send(do="check")[1].partition("data-draft")[2]
    assert "weights.yaml" in form

    assert send(do="save", stamp=re.search(r'name="stamp" value="(\w+)"', form)[1]) == (204, "")
    assert http("GET", f"{versions}/latest")[1]["metadata"] == {"properties": properties | {"confluent:version": "2"}}


@pytest.mark.long
def test_a_person_goes_from_a_database_to_a_table(tmp_path, cluster, mysql):
    for statement in (ROOT / "containers/shop.sql").read_text().split(";")[:-1]:
        mysql.query(statement)
    worker = Worker(tmp_path / "worker", cluster, settings={"value.converter.schemas.enable": False}).start()

    database = {"url": mysql.url, "user": mysql.user, "password": mysql.password}
    browse("fromDatabaseToTable", tmp_path, cluster, [worker], database=database)

    rows = table_readers.duckdb_iceberg(f"{tmp_path}/lake/tables/shop-orders")
    assert table_readers.columns(rows, "id", "item", "price") == [
        (1, "teapot", Decimal("24.90")),
        (2, "green tea", Decimal("7.50")),
        (3, "café cup", Decimal("5.05")),
    ]


@pytest.mark.long
def test_forms_change_only_what_was_touched_in_both_pools(tmp_path, cluster):
    workers = [Worker(tmp_path / "native", cluster).start(), java_worker(tmp_path / "java", cluster, [], {}).start()]
    absent = f"--connect-if-up=http://127.0.0.1:{ports(1)[0]}"
    browse("inBothPools", tmp_path, cluster, workers, [absent])


@pytest.mark.long
def test_pages_name_the_resources_of_the_operator(tmp_path, cluster):
    records = {
        "topics/orders": {"uid": "1", "namespace": "team"},
        "users/owners.json": {"ann": {"user": "ann-resource", "ownsPassword": True}},
    }
    for name, record in records.items():
        (tmp_path / name).parent.mkdir()
        (tmp_path / name).write_text(json.dumps(record))
    for topic in ("orders", "other"):
        cluster.create_topic(topic)

    worker = Worker(tmp_path / "worker", cluster).start()
    browse("underTheOperator", tmp_path, cluster, [worker], [f"--operator-records={tmp_path}"])
