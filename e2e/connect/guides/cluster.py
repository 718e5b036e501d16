"""The guides that need only `klamm up`. Each function adds what its page takes for granted, and checks the results."""

import json
import sys
import time
from pathlib import Path

from harness import eventually, http
from harness.pages import ROOT

UP = "klamm up --detach"
READY = "is ready at"
OPERATIONS = ("audit", "durability", "damage", "monitoring", "telemetry", "troubleshooting", "restarts")


def cluster_file(name, brokers, port):
    spec = {"pools": [{"name": "brokers", "replicas": brokers}], "listeners": [{"name": "plain", "port": port}]}
    return json.dumps({"apiVersion": "klamm.dev/v1alpha1", "kind": "Cluster", "metadata": {"name": name}, "spec": spec})


def start_other_cluster(reader, host, brokers, port, options):
    """A cluster on another machine, with its files in `other/other`."""
    reader.write("other.yaml", cluster_file("other", brokers, port))
    reader.run(f"{UP} -f other.yaml --data other --listen 127.0.0.2 --advertise {host} --no-console {options}")


def readme(reader):
    page = reader.open("README.md")
    reader.run(UP)
    page.expect("klamm consume", time.strftime("%Y"))
    page.expect("kcat -C", "at offset")
    page.expect("kafka-console-consumer", "Processed a total of 1 messages")

    reader.run("klamm down")
    page.start("klamm up", READY)


def readme_without_ipv6(reader):
    """As in many containers: IPv6 is switched off, but the hosts file still has ::1."""
    Path("/proc/sys/net/ipv6/conf/all/disable_ipv6").write_text("1")
    # Resolvers leave out ::1 only on a machine with another IPv4 address than 127.0.0.1 (AI_ADDRCONFIG).
    reader.run("ip address add 127.0.0.2/8 dev lo")
    assert "::1" not in reader.run("ip address")

    readme(reader)


def install(reader):
    page = reader.open("docs/start/install.md")
    page.follow(until="klamm down --broker")
    reader.run(UP)

    page.follow(until="klamm up -f")
    assert "fenced" not in reader.run("klamm cluster")
    example = (ROOT / "manifests/examples/quickstart.yaml").read_text()
    reader.write("cluster.yaml", example.replace("hello", "added"))
    page.follow(until="klamm up --listen")
    assert {"added", "orders"} <= set(reader.run("klamm topics").split())

    reader.run("klamm down --delete-data")
    page.start("klamm up --listen", f"{READY} build-7.example.com:9092")
    reader.press_ctrl_c()
    reader.run("klamm down --delete-data")
    page.start("klamm up --listen", "It is also at kafka:19092")


def clients(reader):
    page = reader.open("docs/start/clients.md")
    page.save_files()

    # The Python of the tests has confluent-kafka.
    reader.run(f"export PATH={Path(sys.executable).parent}:$PATH", UP)

    # A reader of the README has already written to this topic.
    reader.run(*(f"date | klamm produce hello --partition {partition}" for partition in range(3)))
    page.follow()


def command_line(reader):
    page = reader.open("docs/guides/command-line.md")
    start_other_cluster(reader, "kafka.example", 1, 9093, "--secure --no-registry")
    reader.run("cp other/other/client.properties .", UP)
    page.follow(until="klamm produce orders -z")

    reader.run("seq 5 > orders.txt", f"cp {ROOT}/docs/site/console.png logo.png", "klamm topics create images")
    reader.run("klamm profiles add test -b kafka.example:9093 --command-config client.properties")
    reader.run("klamm topics create orders --partitions 3 --profile test")
    page.expect("klamm consume orders --to-end -o json", "7 records produced")

    read_as_billing = "klamm consume orders --group billing --from-beginning --max 5"
    reader.run(read_as_billing)
    page.start("klamm cluster health --watch", "Healthy")
    reader.press_ctrl_c()

    page.follow(until="klamm topics --bootstrap-server")
    reader.run(read_as_billing)
    page.follow()


def console(reader):
    page = reader.open("docs/guides/console.md")

    def check(host):
        status, body = http("GET", f"http://{host}:3030/topics")
        assert status == 200 and "hello" in body, body

    page.start("klamm up", READY)
    check("localhost")
    reader.press_ctrl_c()

    reader.run(f"{UP} --no-console")
    page.start("klamm console -b", "The console is at")
    check("localhost")
    reader.press_ctrl_c()

    reader.write("client.properties", "bootstrap.servers=localhost:9092\n")
    page.start("klamm console --listen", "The console is at")
    check("console.example.com")


def schemas(reader):
    page = reader.open("docs/guides/schemas.md")
    reader.run(UP)
    page.save_files()
    order = json.loads((reader.folder / "order.avsc").read_text())

    def save(name, *fields):
        reader.write(name, json.dumps(order | {"fields": [*order["fields"], *fields]}))

    currency = {"name": "currency", "type": "string"}
    page.expect("klamm consume purchases", '"id":1')
    save("order.avsc", currency)
    page.expect("klamm schemas register", "incompatible")
    save("order.avsc", currency | {"default": "EUR"})
    save("order-2.avsc", {"name": "shop", "type": "string"})
    page.expect("klamm schemas check", "Order.shop")
    page.expect("klamm schemas compare", "Order.currency")
    page.expect("klamm schemas list", "purchases-value")

    reader.run("klamm down --delete-data", UP)
    start_other_cluster(reader, "old-registry.example.com", 1, 9093, "--secure")
    reader.run("cp other/other/client.properties old.properties")
    reader.run("klamm schemas register old-value order.avsc --command-config old.properties")
    page.follow()
    assert "old-value" in reader.run("klamm schemas list")


def http_produce(reader):
    page = reader.open("docs/guides/http-produce.md")
    assert "http://localhost:8081/topics/TOPIC" in reader.run(UP)
    page.follow()


def groups(reader):
    page = reader.open("docs/guides/groups.md")
    reader.run(UP, "echo first | klamm produce hello")
    options = "--group billing --from-beginning --command-property group.protocol=consumer"
    reader.start(f"kafka-console-consumer --bootstrap-server localhost:9092 --topic hello {options}", "first")
    page.expect("klamm groups members", "consumer")
    page.expect("klamm groups describe", "hello")
    page.follow()


def share_groups(reader):
    from confluent_kafka import AcknowledgeType
    from harness.jobs import JobQueue

    def verdict(number):
        if 120 <= number < 220:
            return AcknowledgeType.RELEASE
        return AcknowledgeType.REJECT if number == 305 else AcknowledgeType.ACCEPT

    page = reader.open("docs/guides/share-groups.md")
    reader.run(UP, "echo first | klamm produce hello")
    page.start("kafka-console-share-consumer", "first")
    page.expect("klamm groups describe", "hello")

    reader.run("klamm topics create jobs --partitions 1", "seq 0 399 | klamm produce jobs")
    queue = JobQueue("localhost:9092", "mailers", "klamm.share.release.delay.ms=0")
    queue.work(verdict, lambda: queue.discarded() == 101)
    page.follow()


def transactions(reader):
    from confluent_kafka import Producer

    page = reader.open("docs/guides/transactions.md")
    reader.run(UP)
    page.expect("kcat -C", "100")
    reader.wait_for(page.take("klamm transactions describe"), "CompleteCommit")

    reader.run("klamm topics create orders --partitions 3")
    settings = {"transactional.id": "orders", "transaction.timeout.ms": 900_000}
    producer = Producer({"bootstrap.servers": "localhost:9092"} | settings)
    producer.init_transactions()
    producer.begin_transaction()
    for partition in range(3):
        producer.produce("orders", "open", partition=partition)
    producer.flush()

    page.follow()
    eventually("the transaction has ended", lambda: "orders" not in reader.run("klamm transactions list --open"))


def security(reader):
    page = reader.open("docs/guides/authentication.md")
    page.start("klamm up --secure", "Log in to the console")
    page.follow()
    reader.wait_for("klamm users", "alice")

    page = reader.open("docs/guides/security.md")
    reader.wait_for(page.take("klamm acls list"), "User:bob")
    page.follow()
    reader.wait_for("klamm quotas", "1000000")


def backup(reader):
    page = reader.open("docs/guides/backup.md")

    def read(topic):
        return reader.run(f"klamm consume {topic} --to-end").split()

    page.follow(until="klamm topics restore payments")
    reader.run("klamm topics create payments", "echo paid | klamm produce payments")
    reader.run("klamm topics delete payments")
    page.follow(until="klamm backup describe")
    assert read("payments") == ["paid"]

    page.start("klamm up --data ./drill", READY)
    assert read("payments") == ["paid"]
    reader.press_ctrl_c()

    reader.run(UP)
    page.expect("klamm backup holds", "before-upgrade")

    # The page shows the output during a large restore.
    reader.run(page.take("klamm cluster restore-status").text)
    page.follow()


def high_availability(reader):
    reader.open("docs/guides/high-availability.md").follow()


def standby(reader):
    reader.open("docs/guides/standby.md").follow()


def tiered_storage(reader):
    reader.open("docs/guides/tiered-storage.md").follow()
    assert "remote.storage.enable" in reader.run("klamm topics describe events")


def doctor(reader):
    page = reader.open("docs/guides/doctor.md")
    reader.run(f"{UP} --brokers 1", "klamm topics create orders")
    reader.run("seq -f '{\"id\": %g}' 20000 | tee orders.jsonl | klamm produce orders")
    page.expect("klamm doctor", "Healthy")
    page.expect("klamm bench", "GAIN")
    page.follow()
    assert json.loads((reader.folder / "klamm-report.json").read_text())


def operations(reader):
    """The pages that have one or two commands for any running cluster."""
    reader.run(UP, "klamm topics create orders --partitions 4")
    for name in OPERATIONS:
        reader.open(f"docs/guides/{name}.md").follow()
