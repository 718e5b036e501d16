"""The HTTP sink against receivers on loopback."""

import asyncio
import base64
import collections
import decimal
import itertools
import json
import random
import ssl
import subprocess
import time
from urllib.parse import parse_qs

from harness import Worker, eventually
from sink_helpers import (
    DEAD_LETTERS,
    PLAIN_JSON,
    SHORT_SESSIONS,
    avro,
    avro_values,
    check,
    committed,
    follow_guide,
    trace,
)
from webhook_receiver import OK, Receiver

STRINGS = PLAIN_JSON | {"value.converter": PLAIN_JSON["key.converter"]}
LICENCE = {"confluent.topic.bootstrap.servers": "127.0.0.1:1", "confluent.topic.replication.factor": 1}


def sink(name, url, more=None, topic="orders"):
    own = {"name": name, "topics": topic, "connector.class": "io.confluent.connect.http.HttpSinkConnector"}
    return own | PLAIN_JSON | {"http.api.url": url} | (more or {})


def orders(numbers, keys):
    return [{"key": f"k{n % keys}", "value": json.dumps({"n": n, "key": n % keys})} for n in numbers]


def expect_each_once_in_order(receiver, count):
    """Drops repeats by their ids, as a receiver should."""
    seen = {}
    for call in receiver.accepted:
        values = call.json() if call.body.startswith(b"[") else [call.json()]
        for record_id, value in zip(call.ids, values, strict=True):
            assert seen.setdefault(record_id, value) == value

    assert sorted(value["n"] for value in seen.values()) == list(range(count))
    by_key = collections.defaultdict(list)
    for value in seen.values():
        by_key[value["key"]].append(value["n"])
    assert all(numbers == sorted(numbers) for numbers in by_key.values())


def test_a_receiver_that_is_down_slow_or_throttles_loses_nothing(tmp_path, cluster):
    chance, throttled = random.Random(1), []

    async def decide(call):
        number = len(receiver.calls)
        if number == 300:
            throttled.append(time.monotonic())
            return 429, {"Retry-After": "4"}, b""
        if number == 600:
            # The sink gives up on this call, which then takes effect late.
            await asyncio.sleep(4)
        await asyncio.sleep(chance.random() / 50)
        return {100: None, 450: (503, {}, b""), 900: (404, {}, b""), 1200: (200, {}, b"x" * 2**22)}.get(number, OK)

    cluster.create_topic("orders", 3)
    cluster.produce("orders", orders(range(1500), 100))
    receiver = Receiver(decide)
    worker = Worker(tmp_path, cluster, [sink("hook", receiver.url, {"http.request.timeout.ms": 2000})]).start()
    eventually("the status has the outage", lambda: "does not answer" in trace(worker, "hook"))
    assert worker.tasks("hook")[0]["state"] == "RUNNING" and committed(cluster, "hook") == 0

    with receiver:
        eventually("the status has the throttling", lambda: "429" in trace(worker, "hook"))
        eventually("all is committed", lambda: committed(cluster, "hook") == 1500)
    expect_each_once_in_order(receiver, 1500)
    assert receiver.most_open_calls > 10
    assert not [call for call in receiver.calls if 2 < call.time - throttled[0] < 4]
    eventually("the status is clean", lambda: not trace(worker, "hook"))


def test_a_slow_receiver_of_one_key_does_not_keep_the_task_from_its_commits(tmp_path, cluster):
    async def decide(_):
        await asyncio.sleep(0.5)
        return OK

    cluster.create_topic("orders")
    cluster.produce("orders", orders(range(500), 1))
    with Receiver(decide) as receiver:
        worker = Worker(tmp_path, cluster, [sink("hook", receiver.url)]).start()
        eventually("some are delivered", lambda: len(receiver.accepted) >= 30)
        assert committed(cluster, "hook") >= 15 and not trace(worker, "hook")


def test_ids_outlast_a_killed_worker_and_differ_in_a_recreated_topic(tmp_path, cluster):
    def holding(limit):
        async def decide(_):
            while len(receivers[limit].accepted) >= limit and not killed:
                await asyncio.sleep(0.05)
            return OK

        return Receiver(decide)

    killed = []
    receivers = {700: holding(700), 100: holding(100)}
    cluster.create_topic("orders", 2)
    cluster.produce("orders", orders(range(1500), 150))

    with receivers[700] as single, receivers[100] as batched:
        connectors = [sink("single", single.url), sink("batched", batched.url, {"batch.max.size": 7})]
        worker = Worker(tmp_path, cluster, connectors, SHORT_SESSIONS).start()
        eventually("both are halfway", lambda: len(single.accepted) >= 700 and len(batched.accepted) >= 100)
        worker.kill()
        killed.append(True)

        worker.start()
        eventually("all is committed", lambda: committed(cluster, "single") == committed(cluster, "batched") == 1500)
        for receiver in (single, batched):
            assert sum(len(call.ids) for call in receiver.accepted) > 1500, "the kill has repeated some"
            expect_each_once_in_order(receiver, 1500)
        assert all([call.headers["idempotency-key"]] == call.ids for call in single.accepted)

        worker.stop()
        admin = cluster.admin()
        admin.delete_topics(["orders"])["orders"].result()
        eventually("the topic is gone", lambda: "orders" not in admin.list_topics().topics)
        cluster.create_topic("orders", 2)
        cluster.produce("orders", orders(range(1500, 1510), 150))
        worker.start()
        eventually("the new records arrive", lambda: len({call.json()["n"] for call in single.accepted}) == 1510)
        expect_each_once_in_order(single, 1510)


def test_a_rejected_record_becomes_a_dead_letter_or_stops_its_key(tmp_path, cluster):
    async def decide(call):
        return (400, {}, b"") if call.json()["n"] == 1 else OK

    cluster.create_topic("orders")
    cluster.produce("orders", orders(range(3), 1))
    with Receiver(decide) as receiver:
        modes = {"dead": DEAD_LETTERS, "logs": {"behavior.on.error": "log"}, "fails": {}}
        modes["tolerant"] = {"errors.tolerance": "all"}
        connectors = [sink(name, f"{receiver.url}/{name}", more) for name, more in modes.items()]
        worker = Worker(tmp_path, cluster, connectors).start()

        eventually("two go on", lambda: committed(cluster, "dead") == committed(cluster, "logs") == 3)
        for name in ("fails", "tolerant"):
            eventually("the task fails", lambda name=name: [one["state"] for one in worker.tasks(name)] == ["FAILED"])
            assert "answers 400" in trace(worker, name) and committed(cluster, name) == 0

    arrived = {name: [call.json()["n"] for call in receiver.accepted if call.path == f"/{name}"] for name in modes}
    assert arrived == {"dead": [0, 2], "logs": [0, 2], "fails": [0], "tolerant": [0]}
    assert [json.loads(letter.value())["n"] for letter in cluster.consume("dead")] == [1]


def test_records_redirects_and_proxies_lead_nowhere_else_and_secrets_stay_hidden(tmp_path, cluster):
    async def decide(call):
        if len(receiver.calls) == 1 or not is_moved_back:
            return 307, {"Location": other.url + call.path}, b""
        return (400, {}, json.dumps([call.path, call.headers]).encode()) if "echo" in call.path else OK

    is_moved_back = False
    keys = ["a/b?c#d@e", "..", "../x", "x\r\nX-Evil: 1", "echo"]
    cluster.create_topic("orders")
    cluster.produce("orders", [{"key": key, "value": "{}"} for key in keys])
    with Receiver() as other, Receiver(decide) as receiver:
        url = receiver.url.replace("://", "://ann:s3cret1@") + "/s3cret2/${key}?sig=s3cret3"
        more = {"headers": "X-Signature: s3cret4|X-Key: ${key}", "errors.deadletterqueue.context.headers.enable": True}
        env = dict.fromkeys(["HTTP_PROXY", "http_proxy", "ALL_PROXY"], other.url) | {"NO_PROXY": "", "no_proxy": ""}
        connector = sink("hook", url, more | DEAD_LETTERS | {"errors.log.enable": True})
        worker = Worker(tmp_path, cluster, [connector], env=env | {"KLAMM_LOG": "trace"}).start()

        eventually("the status has the redirect", lambda: "follows no redirect" in trace(worker, "hook"))
        shown = [worker.call("GET", "/connectors?expand=status&expand=info")]
        is_moved_back = True
        eventually("all is committed", lambda: committed(cluster, "hook") == len(keys))

    assert other.calls == []
    [call] = receiver.accepted
    assert call.path == "/s3cret2/a%2Fb%3Fc%23d%40e?sig=s3cret3" and call.headers["x-key"] == keys[0]
    assert call.headers["authorization"] == "Basic " + base64.b64encode(b"ann:s3cret1").decode()
    letters = cluster.consume("dead")
    assert [letter.key().decode() for letter in letters] == keys[1:]

    validation = "/connector-plugins/HttpSinkConnector/config/validate"
    shown += [worker.call("PUT", validation, {name: str(value) for name, value in connector.items()})]
    shown += [worker.call("GET", f"/connectors/hook/{page}") for page in ("status", "config", "tasks")]
    assert all(status == 200 for status, _ in shown)
    assert "s3cret" not in f"{shown} {[letter.headers() for letter in letters]} {worker.output()}"


def test_templates_keep_letters_and_digits(tmp_path, cluster):
    cluster.create_topic("orders")
    cluster.produce("orders", ['{"name":"Müller","small":0.0005,"large":10000000.5}'])
    with Receiver() as receiver:
        connector = sink("hook", receiver.url + "/${small}/${large}", {"headers": "X-N: für ${name}"})
        Worker(tmp_path, cluster, [connector]).start()
        eventually("it arrives", lambda: receiver.accepted)
    [call] = receiver.accepted
    assert (call.path, call.headers["x-n"]) == ("/0.0005/10000000.5", "für Müller")


def test_oauth_gets_a_new_token_when_the_receiver_refuses_one(tmp_path, cluster):
    tokens = itertools.count(1)

    async def issue(_):
        return 200, {}, json.dumps({"access_token": f"t{next(tokens)}", "expires_in": 3600}).encode()

    async def decide(call):
        uses = sum(earlier.headers["authorization"] == call.headers["authorization"] for earlier in receiver.calls)
        return OK if uses <= 4 else (401, {}, b"")

    cluster.create_topic("orders")
    cluster.produce("orders", orders(range(10), 1))
    with Receiver(issue) as endpoint, Receiver(decide) as receiver:
        more = {"auth.type": "OAUTH2", "oauth2.token.url": endpoint.url, "max.retries": 0, "retry.backoff.ms": 10}
        more |= {"oauth2.client.id": "shop", "oauth2.client.secret": "a&b", "oauth2.client.scope": "orders"}
        more |= {"oauth2.client.auth.mode": "url"}
        Worker(tmp_path, cluster, [sink("hook", receiver.url, more | LICENCE)]).start()
        eventually("all is committed", lambda: committed(cluster, "hook") == 10)

    expect_each_once_in_order(receiver, 10)
    assert len({call.headers["authorization"] for call in receiver.accepted}) == 3
    form = {"grant_type": "client_credentials", "scope": "orders", "client_id": "shop", "client_secret": "a&b"}
    assert parse_qs(endpoint.calls[0].body.decode()) == {name: [value] for name, value in form.items()}


def test_usual_configurations_run_or_are_refused_by_name(tmp_path, cluster):
    key, certificate, store = (tmp_path / name for name in ("key.pem", "certificate.pem", "store.p12"))
    request = "req -x509 -newkey rsa:2048 -nodes -subj /CN=hook -addext subjectAltName=IP:127.0.0.1"
    subprocess.run(["openssl", *request.split(), "-keyout", key, "-out", certificate], check=True, capture_output=True)
    export = ["pkcs12", "-export", "-inkey", key, "-in", certificate, "-out", store, "-passout", "pass:changeit"]
    subprocess.run(["openssl", *export], check=True)
    tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=certificate)
    tls.load_cert_chain(certificate, key)
    tls.verify_mode = ssl.CERT_REQUIRED

    fields = [{"name": "TEXT", "type": "string"}]
    fields += [{"name": "price", "type": {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}}]
    cluster.create_topic("alerts")
    alert = {"TEXT": "late", "price": decimal.Decimal("1.50")}
    cluster.produce("alerts", avro_values(cluster, "alerts", fields, [alert]))
    cluster.create_topic("orders")
    cluster.produce("orders", [{"key": "7", "value": value} for value in ('{"n":1}', '{"n":2}', None)])

    basic = {"auth.type": "BASIC", "connection.user": "ann", "connection.password": "pw"}
    array = {"request.body.format": "json", "headers": "Content-Type: application/json"}
    single = {"request.body.format": "json", "batch.json.as.array": False, "request.method": "patch"}
    wrapped = {"batch.prefix": '{"all":[', "batch.suffix": "]}", "batch.max.size": 5}
    wrapped |= {"regex.patterns": "^~$", "regex.replacements": '{"one":~}'}
    chat = {"regex.patterns": ".*TEXT=(.*?),.*", "regex.replacements": '{"text":"$1"}'}
    mutual = {"ssl.enabled": True, "https.ssl.protocol": "TLSv1.2", "https.ssl.truststore.type": "PEM"}
    mutual |= {"https.ssl.truststore.location": certificate, "https.ssl.keystore.location": store}
    mutual |= {"https.ssl.keystore.type": "PKCS12", "https.ssl.keystore.password": "changeit"}
    posts = ['POST {"n":1}', 'POST {"n":2}']
    cases = {
        "basic": ("orders", "", basic, posts),
        "batch": ("orders", "", STRINGS | {"batch.max.size": 10}, ['POST {"n":1},{"n":2}']),
        "array": ("orders", "", array, ['POST [{"n":1}]', 'POST [{"n":2}]']),
        "single": ("orders", "/${n}", single, ['PATCH/1 {"n":1}', 'PATCH/2 {"n":2}']),
        "named": ("orders", "/${topic}/${key}", STRINGS, ['POST/orders/7 {"n":1}', 'POST/orders/7 {"n":2}']),
        "delete": ("orders", "", {"behavior.on.null.values": "delete"}, [*posts, "DELETE/7 "]),
        "wrapped": ("orders", "", STRINGS | wrapped, ['POST {"all":[{"one":{"n":1}},{"one":{"n":2}}]}']),
        "avro": ("alerts", "", avro(cluster), ['POST {"TEXT":"late","price":1.50}']),
        "chat": ("alerts", "", avro(cluster) | chat, ['POST {"text":"late"}']),
    }
    with Receiver() as receiver, Receiver(tls=tls) as secure:
        connectors = [
            sink(name, f"{receiver.url}/{name}{path}", LICENCE | more, topic)
            for name, (topic, path, more, _) in cases.items()
        ]
        worker = Worker(tmp_path, cluster, [*connectors, sink("mutual", secure.url, mutual)]).start()
        count = sum(len(case[3]) for case in cases.values())
        eventually("all calls arrive", lambda: len(receiver.calls) >= count and len(secure.calls) == 2)

    assert "is unknown" not in worker.output()
    for name, (*_, expected) in cases.items():
        own = [call for call in receiver.calls if call.path.startswith(f"/{name}")]
        assert [f"{call.method}{call.path[len(name) + 1 :]} {call.body.decode()}" for call in own] == expected
    [headers, _] = [call.headers for call in receiver.calls if call.path == "/basic"]
    assert (headers["authorization"], headers["content-type"]) == ("Basic YW5uOnB3", "application/json")

    refused = {"reporter.result.topic.name": "answers", "http.proxy.host": "127.0.0.1", "oauth2.jwt.enabled": True}
    for name, value in refused.items():
        code, report = check(tmp_path / "check", cluster, sink("refused", receiver.url, {name: value}))
        assert code == 3 and f"error: {name}: " in report, report


def test_the_guide_sends_only_large_orders(tmp_path, cluster):
    cluster.create_topic("orders")
    cluster.produce("orders", ['{"id":1,"total":20}', '{"id":2,"total":250}'])
    with Receiver() as receiver:
        follow_guide(tmp_path, cluster, ["native-worker", "sink-http"], {"http://localhost:8000": receiver.url})
        [call] = eventually("a call arrives", lambda: receiver.calls)
    assert (call.path, call.body) == ("/orders", b'{"id":2,"total":250}')
