"""Three brokers get TLS, SASL and an authorizer one at a time under load, and lose them again. The steps are those of Kafka's manual: open the
new listener, move the clients, move the brokers, close the old listener. The controllers' listeners change in the same restarts."""
import os
import threading

from confluent_kafka import Consumer, KafkaException, Producer
from confluent_kafka.admin import AdminClient, NewTopic

import tap
from logins import Login
from nodes import SECURITY, Node, enter_folder, run
from tap import check, eventually, expect, run_all

tap.LIMIT_S = 120
TOPIC, PARTITIONS = "orders", 3
# A record that is not acknowledged within this time counts as an interruption.
DELIVERY_S = 60
WITH_ANONYMOUS = SECURITY + "super.users=User:admin;User:ANONYMOUS\n"
OPEN = ["PLAINTEXT"], ["CONTROLLER"], ""
MOSTLY_OPEN = ["PLAINTEXT", "SASL_SSL"], ["CONTROLLER", "QUORUM"], WITH_ANONYMOUS
MOSTLY_SECURED = ["SASL_SSL", "PLAINTEXT"], ["QUORUM", "CONTROLLER"], WITH_ANONYMOUS
SECURED = ["SASL_SSL"], ["QUORUM"], SECURITY

enter_folder("security-switch")
nodes, loads = [Node(number) for number in (1, 2, 3)], []
PLAINTEXT, SASL = (",".join(node.address(listener) for node in nodes) for listener in ("PLAINTEXT", "SASL_SSL"))
ANONYMOUS = {"bootstrap.servers": PLAINTEXT}


class Load:
    """An idempotent producer of numbers, and a consumer in a group."""

    def __init__(self, settings):
        self.name, self.sent, self.received, self.errors, self.slowest_s = f"load-{len(loads)}", 0, [], [], 0
        self.settings = settings | {"reconnect.backoff.max.ms": 500, "log_level": 2}
        self.producer = Producer(self.settings | {"enable.idempotence": True, "delivery.timeout.ms": 1000 * DELIVERY_S})
        self.consumer = Consumer(self.settings | {"group.id": self.name, "auto.offset.reset": "earliest"})
        self.consumer.subscribe([TOPIC])
        self.stopping, self.thread = threading.Event(), threading.Thread(target=self.work, daemon=True)
        self.thread.start()

    def work(self):
        while not self.stopping.wait(0.01):
            self.producer.produce(TOPIC, str(self.sent), self.name, self.sent % PARTITIONS, on_delivery=self.record_delivery)
            self.sent += 1
            self.poll()

    def record_delivery(self, error, record):
        self.slowest_s = max(self.slowest_s, record.latency() or 0)
        if error:
            self.errors.append(error)

    def poll(self):
        """Returns the number of records that have arrived."""
        self.producer.poll(0)
        for record in self.consumer.consume(1000, 0):
            if record.error():
                self.errors.append(record.error())
            elif record.key().decode() == self.name:
                self.received.append(int(record.value()))
        return len(self.received)

    def wait_for_progress(self):
        new = set(range(self.sent, self.sent + PARTITIONS))
        eventually("new records of all partitions arrive", lambda: self.errors or new <= set(self.received))
        expect([], self.errors[:3], "errors of the clients")

    def finish(self):
        self.stopping.set()
        self.thread.join()
        self.producer.flush()
        eventually("all records arrive", lambda: self.errors or self.poll() >= self.sent)
        self.consumer.close()
        expect([], self.errors[:3], "errors of the clients")
        expect(list(range(self.sent)), sorted(self.received), "received records")
        print(f"{self.name}: {self.sent} records, slowest acknowledgement {self.slowest_s:.2f} s")


def wait_for_replicas(count):
    def is_in_sync():
        try:
            partitions = loads[-1].producer.list_topics(TOPIC, timeout=1).topics[TOPIC].partitions
        except KafkaException:
            return False
        return [len(partition.isrs) for partition in partitions.values()] == [count] * PARTITIONS
    eventually(f"{count} replicas are in sync", is_in_sync)


def restart_all(configuration):
    for node in nodes:
        node.stop()
        wait_for_replicas(2)
        loads[-1].wait_for_progress()
        node.configure(nodes, *configuration)
        node.start("debug")
        node.wait_until_it_listens()
        wait_for_replicas(3)
        loads[-1].wait_for_progress()


def move_clients(settings):
    loads.append(Load(settings))
    loads[-1].wait_for_progress()
    loads[-2].finish()


@check("three brokers start without security")
def _():
    for node in nodes:
        node.configure(nodes, *OPEN)
        node.format()
        node.start("debug")
    admin = AdminClient(ANONYMOUS | {"log_level": 2, "reconnect.backoff.max.ms": 500})
    eventually("all brokers are registered", lambda: len(admin.list_topics().brokers) == 3)
    admin.create_topics([NewTopic(TOPIC, PARTITIONS, 3, config={"min.insync.replicas": "2"})])[TOPIC].result()
    run("kafka-configs", "--bootstrap-server", PLAINTEXT, "--alter", "--user", "admin", "--add-config", "SCRAM-SHA-512=[password=admin-secret]")
    loads.append(Load(ANONYMOUS))
    loads[-1].wait_for_progress()
    wait_for_replicas(3)


check("the brokers open secured listeners")(lambda: restart_all(MOSTLY_OPEN))


@check("the clients log in")
def _():
    resources = f"--topic={TOPIC}", "--group=*"
    run("kafka-acls", "--bootstrap-server", PLAINTEXT, "--add", "--allow-principal=User:ann", "--producer", "--consumer", *resources)
    move_clients(Login(SASL, "PLAIN", "ann", "ann-secret").librdkafka_settings())


check("the brokers log in at each other")(lambda: restart_all(MOSTLY_SECURED))
check("the brokers close the listeners without security")(lambda: restart_all(SECURED))
check("the brokers open the listeners without security")(lambda: restart_all(MOSTLY_SECURED))
check("the clients stop logging in")(lambda: move_clients(ANONYMOUS))
check("the brokers stop logging in")(lambda: restart_all(MOSTLY_OPEN))
check("the brokers close the secured listeners")(lambda: restart_all(OPEN))
check("each record has arrived once")(lambda: loads[-1].finish())

run_all(stop_at_failure=True)
for node in nodes:
    node.kill()
# Exit without destructors: the clients of a check that hangs would wait for the brokers.
os._exit(0)
