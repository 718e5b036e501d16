"""`klamm up` with a native and a Java worker side by side."""

import json
import os
import shutil

import pytest
from harness import klamm, ports
from harness.processes import eventually

TEXT = {"value.converter": "org.apache.kafka.connect.storage.StringConverter"}
READER = {"class": "FileStreamSource", "config": TEXT | {"file": "in.txt", "topic": "lines"}}
SAMPLES = {"class": "DatagenConnector", "config": {"kafka.topic": "orders", "quickstart": "orders"}}
SECRET = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "out"}, "stringData": {"file": "hidden-name"}}
WRITER = {"class": "FileStreamSink", "worker": "Java", "config": TEXT | {"topics": "lines"}}
WRITER |= {"secretConfig": [{"key": "file", "secretKeyRef": {"name": "out", "key": "file"}}]}


class Shop:
    def __init__(self, folder):
        self.folder, self.home, self.lines = folder, folder / ".klamm/shop", []
        [self.port] = ports(1)
        self.env = os.environ | {"KLAMM_BOOTSTRAP": f"localhost:{self.port}", "KAFKA_OPTS": "-XX:TieredStopAtLevel=1"}

    def run(self, line, check=True):
        return klamm(*line.split(), cwd=self.folder, env=self.env, check=check)

    def up(self, check=True, **connectors):
        def resource(kind, name, spec):
            return {"apiVersion": "klamm.dev/v1alpha1", "kind": kind, "metadata": {"name": name}, "spec": spec}

        own = {"clusterRef": {"name": "shop"}}
        cluster = {"listeners": [{"name": "plain", "port": self.port}]}
        cluster |= {"connect": {"config": {"plugin.discovery": "service_load"}}}
        documents = [resource("Cluster", "shop", cluster), SECRET]
        documents += [resource("Topic", "lines", own | {"partitions": 1})]
        documents += [resource("Connector", name, spec | own) for name, spec in connectors.items()]
        (self.folder / "shop.yaml").write_text("\n---\n".join(map(json.dumps, documents)))
        return self.run("up -d -f shop.yaml --brokers 1 --no-console --no-registry --connect-port 0", check)

    def workers(self):
        [status] = json.loads(self.run("status -o json").stdout)
        return {one["name"]: (one["where"], one["state"]) for one in status["parts"] if one["kind"] == "connector"}

    def check_next_line(self):
        """A source that has lost its offset would first send the earlier lines again."""
        self.lines.append(f"line {len(self.lines)}")
        with open(self.folder / "in.txt", "a") as file:
            file.write(self.lines[-1] + "\n")
        read = self.run(f"consume lines -f -n {len(self.lines)} -e 2m").stdout
        assert read.splitlines() == self.lines


@pytest.fixture
def shop(tmp_path):
    (tmp_path / "in.txt").touch()
    shop = Shop(tmp_path)
    yield shop
    shop.run("down --delete-data")


@pytest.mark.long
def test_each_connector_has_its_worker_and_takes_its_offsets_along(shop):
    shop.up(samples=SAMPLES, reader=READER)
    shop.check_next_line()
    native = (shop.home / "connect.pid").read_text()

    shop.up(samples=SAMPLES, reader=READER, writer=WRITER)
    on_native, on_java = ("connect", "running"), ("connect-java", "running")
    assert shop.workers() == {"samples": on_native, "reader": on_native, "writer": on_java}
    assert (shop.home / "connect.pid").read_text() == native
    assert [row["connector"] for row in json.loads(shop.run("connect list -o json").stdout)] == sorted(shop.workers())

    shop.run("connect offsets writer --to start --execute")
    eventually("the line comes again", lambda: (shop.folder / "hidden-name").read_text() == "line 0\n" * 2)
    assert "hidden-name" not in shop.run("logs -n 100000").stdout

    refused = shop.up(check=False, samples=SAMPLES, other={"class": "com.example.Sink", "config": {"topics": "t"}})
    assert refused.returncode == 1 and "plugin.path" in refused.stderr, refused.stderr

    shop.up(samples=SAMPLES, reader=READER | {"worker": "Java"})
    shop.check_next_line()
    shop.up(samples=SAMPLES, reader=READER)
    assert shop.workers() == {"samples": on_native, "reader": on_java}

    shop.up(samples=SAMPLES, reader=READER | {"worker": "Native"})
    shop.check_next_line()
    assert shop.workers() == {"samples": on_native, "reader": on_native}
    assert not (shop.home / "connect-java.pid").exists()


def test_the_offsets_of_a_release_with_one_worker_for_all_connectors_stay(shop):
    shop.up(reader=READER)
    shop.check_next_line()
    shop.run("down")

    # Release f4136dd8 has left this if a Connector needed Java, beside a worker for tables.
    record = json.loads((shop.home / "applied.json").read_text())
    workers = record["applied"]["connect"]
    workers["tables"] = {"process": dict(workers["connect"]["process"])}
    workers["connect"]["process"]["kind"] = "Java"
    (shop.home / "applied.json").write_text(json.dumps(record))
    shutil.copy(shop.home / "connect.offsets", shop.home / "tables.offsets")

    shop.up(reader=READER | {"worker": "Java"}, samples=SAMPLES)
    shop.check_next_line()
    assert shop.workers() == {"samples": ("connect", "running"), "reader": ("connect-java", "running")}
