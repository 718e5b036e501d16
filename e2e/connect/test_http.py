"""What the programs share of HTTP: certificate authorities, lists of registries, and the routes of the worker."""

import json
import os
import socket
from http.client import HTTPConnection

import pytest
from harness import Process, Worker, eventually, http, klamm, ports, program
from sink_helpers import PLAIN_JSON, Proxy, avro, avro_values, check
from test_search_sink import certificate
from test_worker import await_states, read, sink


def reach_search(folder, cluster, url):
    own = {"name": "a", "connector.class": "ElasticsearchSinkConnector", "topics": "a", "connection.url": url}
    return check(folder, cluster, own | PLAIN_JSON)[1]


def reach_bucket(folder, cluster, url):
    own = {"name": "a", "connector.class": "S3SinkConnector", "topics": "a", "store.url": url, "flush.size": 1}
    own |= {"s3.bucket.name": "lake", "aws.access.key.id": "test", "aws.secret.access.key": "dummy-secret"}
    own |= {"format.class": "io.confluent.connect.s3.format.json.JsonFormat"}
    return check(folder, cluster, own | PLAIN_JSON)[1]


def reach_registry(_folder, cluster, url):
    return klamm("schemas", "list", "--bootstrap", cluster.bootstrap, "--registry", url, check=False).stderr


def reach_worker(_folder, _cluster, url):
    return klamm("connect", "status", "--url", url, check=False).stderr


@pytest.mark.parametrize("reach", [reach_search, reach_bucket, reach_registry, reach_worker])
def test_the_variables_add_an_authority(tmp_path, cluster, monkeypatch, reach):
    requests = []

    def decide(request, _forward):
        requests.append(request.path)
        return 403, {}

    trust = tmp_path / "trust"
    trust.mkdir()
    with Proxy(cluster.registry, decide, certificate(trust)) as server:
        assert "certificate" in reach(tmp_path, cluster, server.url).lower()
        assert not requests

        for name, value in [("SSL_CERT_FILE", trust / "ca.pem"), ("SSL_CERT_DIR", f"{tmp_path}/missing:{trust}")]:
            with monkeypatch.context() as scope:
                scope.setenv(name, str(value))
                report = reach(tmp_path, cluster, server.url)
            assert requests, f"{name}: {report}"
            requests.clear()


def test_a_registry_that_is_down_or_silent_is_passed_over(tmp_path, cluster):
    cluster.create_topic("lines")
    cluster.produce("lines", avro_values(cluster, "lines", [{"name": "n", "type": "int"}], [{"n": 7}]))
    (tmp_path / "note.avsc").write_text('"string"')
    down, page = ports(2)

    with socket.create_server(("127.0.0.1", 0)) as silent:
        urls = f"http://127.0.0.1:{down},http://127.0.0.1:{silent.getsockname()[1]}, {cluster.registry}"
        # The credentials of a registry do not go through a proxy.
        env = {"KLAMM_BOOTSTRAP": cluster.bootstrap, "KLAMM_REGISTRY": urls, "ALL_PROXY": f"http://127.0.0.1:{down}"}
        klamm("schemas", "register", "note-value", tmp_path / "note.avsc", env=os.environ | env)

        Process([program("klamm"), "console", f"--listen=127.0.0.1:{page}"], tmp_path / "console.log", env).start()
        eventually("the console has it", lambda: "note-value" in http("GET", f"http://127.0.0.1:{page}/schemas")[1])

        converter = avro(cluster) | {"value.converter.schema.registry.url": urls}
        Worker(tmp_path, cluster, [sink(tmp_path / "out.txt", **converter)]).start()
        eventually("the record is decoded", lambda: read(tmp_path / "out.txt") == ["Struct{n=7}"])


NO_ROUTE = (404, "HTTP 404 Not Found")
WRONG_METHOD = (405, "HTTP 405 Method Not Allowed")
ROUTES = [
    ("GET /connectors/", (200, None)),
    ("GET /%63onnectors//a%2Fb%20%c3%a4%2541+/status/", (200, None)),
    ("GET /connectors/a%2Fb%20%C3%A4%2541+/tasks/0/status", (200, None)),
    ("GET /connectors/a%2Fb%20%C3%A4%2541+/tasks/x/status", (404, "Task a/b ä%41+-x not found")),
    ("GET /connectors/%FF", (404, "Connector \ufffd not found")),
    ("GET /connectors/../config", (404, "Connector .. not found")),
    ("GET /connectors/a/other", NO_ROUTE),
    ("GET /tables/a", (404, "the connector a has no table")),
    ("POST /tables/a", NO_ROUTE),
    ("PUT /connector-plugins/a/config", NO_ROUTE),
    ("GET /admin/loggers/a/b", WRONG_METHOD),
    ("GET /connectors/a/pause", WRONG_METHOD),
    ("PUT /connectors/a", WRONG_METHOD),
    ("POST /health", WRONG_METHOD),
    ("DELETE /", WRONG_METHOD),
]


def test_paths_have_many_spellings_and_errors_are_json(tmp_path, cluster):
    worker = Worker(tmp_path, cluster).start()
    connection = HTTPConnection(worker.url.removeprefix("http://"), timeout=120)

    def call(method, path, body=None):
        connection.request(method, path, body)
        response = connection.getresponse()
        return response, response.read()

    name = "a%2Fb%20%C3%A4%2541%2B"
    created, _ = call("PUT", f"/connectors/{name}/config", json.dumps(sink(tmp_path / "out.txt", name="a/b ä%41+")))
    assert (created.status, created.headers["Location"]) == (201, f"{worker.url}/connectors/{name}")
    await_states(worker, name, "RUNNING", "RUNNING")

    for line, (status, message) in ROUTES:
        method, path = line.split()
        response, body = call(method, path)
        assert (response.status, response.headers["Content-Type"]) == (status, "application/json"), line
        assert message is None or json.loads(body) == {"error_code": status, "message": message}, line
        if method == "GET":
            head, _ = call("HEAD", path)
            assert (head.status, head.headers["Content-Length"]) == (status, str(len(body))), line
