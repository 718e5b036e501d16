"""A client that prints its operations, one line of JSON each, until its input ends. e2e/operator/src/history reads them. It uses confluent-kafka, which
uses librdkafka.

history_client.py create       BOOTSTRAP TOPIC PARTITIONS                creates the topic with three replicas
history_client.py wait-in-sync BOOTSTRAP TOPIC PARTITIONS                waits until all replicas are in sync
history_client.py produce      BOOTSTRAP TOPIC PARTITIONS NAME RATE      sends RATE records per second, idempotent and with acks=all
history_client.py group        BOOTSTRAP TOPIC PARTITIONS NAME INTERVAL  reads in a group; leaves and rejoins it every INTERVAL seconds, unless it is 0
history_client.py read         BOOTSTRAP TOPIC PARTITIONS NAME           reads all partitions from offset 0
history_client.py prepare-groups BOOTSTRAP TOPIC PARTITIONS              commits offset 0 for the groups `group` and `consumer`
history_client.py prepare-share BOOTSTRAP TOPIC PARTITIONS               makes the share group begin at offset 0
history_client.py share        BOOTSTRAP TOPIC PARTITIONS NAME           reads in the share group
"""
import json
import sys
import threading
import time

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition
from confluent_kafka import AcknowledgeType, ConsumerGroupTopicPartitions, ShareConsumer
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewTopic, ResourceType

ROLE, BOOTSTRAP, TOPIC, PARTITIONS = sys.argv[1], sys.argv[2], sys.argv[3], int(sys.argv[4])
NAME, NUMBER = (sys.argv[5:] + [""] * 2)[:2]
# Limit for an unresponsive broker. The default of librdkafka is one minute.
BASE = {"bootstrap.servers": BOOTSTRAP, "socket.timeout.ms": 6000, "reconnect.backoff.max.ms": 1000, "log_level": 3}
# Delivery timeout. It is longer than all faults that can keep a partition without a leader, so the producer never gives up a record.
DELIVERY_S = 300
ADMIN_LIMIT_S = 60
# Time for which a member keeps revoked partitions. A coordinator that does not wait gives them to the next owner in it.
RELEASE_S = 1
FILLING = "x" * 200
now = time.monotonic_ns
stop = threading.Event()


def watch_input():
    sys.stdin.read()
    stop.set()


def print_operation(begin, kind, **more):
    line = {"process": NAME, "begin": begin, "end": now(), "kind": kind} | more
    print(json.dumps(line, separators=(",", ":")), flush=True)


def fatal(error):
    if error.fatal():
        print(f"{NAME}: {error}", file=sys.stderr, flush=True)
        stop.set()
        watcher.failed = True


def run_admin(operation):
    """Repeats an operation of an admin client until it returns true. It may fail while brokers are starting."""
    client, end = AdminClient(BASE), time.monotonic() + ADMIN_LIMIT_S
    while True:
        try:
            if operation(client):
                return
            error = "not all replicas are in sync"
        except KafkaException as exception:
            error = exception
        if time.monotonic() > end:
            sys.exit(f"{ROLE} {TOPIC}: {error}, after {ADMIN_LIMIT_S} s")
        time.sleep(0.1)


def create(client):
    config = {"min.insync.replicas": "2", "segment.bytes": str(1 << 20)}
    try:
        client.create_topics([NewTopic(TOPIC, PARTITIONS, 3, config=config)])[TOPIC].result(10)
    except KafkaException as exception:
        if exception.args[0].code() != KafkaError.TOPIC_ALREADY_EXISTS:
            raise
    return in_sync(client)


def in_sync(client):
    found = client.list_topics(TOPIC, timeout=5).topics[TOPIC].partitions.values()
    return len(found) == PARTITIONS and all(len(one.isrs) == 3 and one.leader >= 0 for one in found)


def produce():
    producer = Producer(BASE | {"enable.idempotence": True, "acks": "all", "linger.ms": 5, "error_cb": fatal,
                                "message.timeout.ms": DELIVERY_S * 1000})
    first, every = int(NAME.split("/")[1]) * 10**9, 1e9 / int(NUMBER)

    def send(begin, value):
        partition = value % PARTITIONS
        record = {"partition": partition, "value": value}

        def delivered(error, message):
            if error:
                print_operation(begin, "send", **record, outcome="unknown", error=str(error))
            else:
                print_operation(begin, "send", **record, outcome="ok", offset=message.offset())

        try:
            producer.produce(TOPIC, f"{value} {FILLING}", partition=partition, on_delivery=delivered)
        except (BufferError, KafkaException) as error:
            print_operation(begin, "send", **record, outcome="fail", error=str(error))

    began, value = now(), first
    while not stop.is_set():
        send(now(), value)
        value += 1
        # limits the burst after a pause of this process
        began = max(began, now() - 10**9)
        began += int(every)
        producer.poll(max(0, (began - now()) / 1e9))
        while now() < began:
            producer.poll(max(0, (began - now()) / 1e9))
    if producer.flush(DELIVERY_S):
        sys.exit(f"{NAME}: some records have no result")


class Reader:
    """A consumer. It prints one operation for all records that arrive between two assignments or within 100 ms."""

    def __init__(self, more):
        self.begin, self.records = now(), []
        self.is_rejoining = False
        self.consumer = Consumer(BASE | {"check.crcs": True, "error_cb": fatal} | more)

    def flush(self):
        if self.records:
            print_operation(self.begin, "poll", records=self.records)
        self.begin, self.records = now(), []

    def assigned(self, consumer, partitions):
        self.is_rejoining = False
        self.flush()
        # The committed offsets of a group are not known yet.
        print_operation(now(), "assign", partitions=[[one.partition, one.offset if one.offset >= 0 else None] for one in partitions])

    def revoked(self, consumer, partitions):
        self.flush()
        if NAME.startswith("consumer/"):
            time.sleep(RELEASE_S)
        print_operation(now(), "revoke", partitions=[one.partition for one in partitions])

    def read(self):
        message = self.consumer.poll(0.1)
        if message is None:
            return self.flush()
        if message.error():
            if message.error().code() == KafkaError._AUTO_OFFSET_RESET:
                sys.exit(f"{NAME}: {message.error()}")
            return None  # librdkafka retries
        value, filling = message.value().decode().split(" ")
        if filling != FILLING:
            sys.exit(f"{NAME}: unexpected value {message.value()!r} at {message.partition()}:{message.offset()}")
        self.records.append([message.partition(), message.offset(), int(value)])
        if len(self.records) == 500 or now() - self.begin > 100_000_000:
            self.flush()


def prepare_groups(client: AdminClient) -> bool:
    """Spares the members a lookup of the first offset, and so makes a missing offset an error.

    librdkafka repeats a lookup that ends after its partition was revoked (`rd_kafka_toppar_handle_Offset`). When the
    member gets that partition again, it reads from offset 0, and then jumps to the committed offset.
    """
    starts = [TopicPartition(TOPIC, partition, 0) for partition in range(PARTITIONS)]
    for name in ("group", "consumer"):
        stored = client.alter_consumer_group_offsets([ConsumerGroupTopicPartitions(name, starts)])[name].result(10)
        for partition in stored.topic_partitions:
            if partition.error:
                raise KafkaException(partition.error)
    return True


def group():
    name = NAME.split("/")[0]
    protocol = {"group.protocol": "consumer"} if name == "consumer" else {"session.timeout.ms": 10000}
    reader = Reader({"group.id": name, "auto.offset.reset": "error", "auto.commit.interval.ms": 1000} | protocol)
    calls = {"on_assign": reader.assigned, "on_revoke": reader.revoked, "on_lost": reader.revoked}
    reader.consumer.subscribe([TOPIC], **calls)
    interval, since = float(NUMBER), time.monotonic()
    # librdkafka postpones a subscription until the revocation has ended, and aborts if it is closed before that.
    while not stop.is_set() or reader.is_rejoining:
        reader.read()
        if interval and not stop.is_set() and time.monotonic() - since > interval:
            reader.consumer.unsubscribe()
            reader.flush()
            reader.consumer.subscribe([TOPIC], **calls)
            reader.is_rejoining = True
            since = time.monotonic()
    reader.flush()
    reader.consumer.close()


def read():
    # A missing offset is an error. The consumer must not continue at another one.
    reader = Reader({"group.id": NAME, "auto.offset.reset": "error", "enable.auto.commit": False})
    partitions = [TopicPartition(TOPIC, partition, 0) for partition in range(PARTITIONS)]
    reader.assigned(reader.consumer, partitions)
    reader.consumer.assign(partitions)
    while not stop.is_set():
        reader.read()
    reader.flush()
    reader.consumer.close()


def prepare_share(client: AdminClient) -> bool:
    settings = {"share.auto.offset.reset": "earliest", "share.delivery.count.limit": "10",
                "share.record.lock.duration.ms": "15000"}
    entries = [ConfigEntry(key, value, incremental_operation=AlterConfigOpType.SET) for key, value in settings.items()]
    group = ConfigResource(ResourceType.GROUP, "share", incremental_configs=entries)
    client.incremental_alter_configs([group])[group].result(10)
    return True


def share() -> None:
    """Releases every third record at its first delivery, so that finished and open records alternate."""
    member = ShareConsumer(BASE | {"group.id": "share", "share.acknowledgement.mode": "explicit"})
    member.subscribe([TOPIC])
    # A fetch is sent during a poll, and may be answered during a later one. The next fetch waits for its records.
    asked = now()
    while not stop.is_set():
        messages = [message for message in member.poll(0.2) if not message.error()]
        if not messages:
            continue
        records = [[one.partition(), one.offset(), int(one.value().split()[0])] for one in messages]
        print_operation(asked, "acquire", records=records)
        accepted: dict[int, list[list[int]]] = {}
        kept = []
        for message, record in zip(messages, records):
            if record[1] % 3 == 0 and message.delivery_count() == 1:
                kept.append(message)
            else:
                member.acknowledge(message, AcknowledgeType.ACCEPT)
                accepted.setdefault(record[0], []).append(record)
        begin = now()
        stored = {one.partition for one, error in member.commit_sync(10).items() if error is None}
        for partition, of_partition in accepted.items():
            print_operation(begin, "accept", records=of_partition, confirmed=partition in stored)
        time.sleep(0.3)  # so that most faults find locked records in front of finished ones
        for message in kept:
            member.acknowledge(message, AcknowledgeType.RELEASE)
        member.commit_sync(10)
        asked = now()


watcher = threading.Thread(target=watch_input, daemon=True)
watcher.failed = False
watcher.start()
ADMIN_ROLES = {"create": create, "wait-in-sync": in_sync, "prepare-groups": prepare_groups, "prepare-share": prepare_share}
if ROLE in ADMIN_ROLES:
    run_admin(ADMIN_ROLES[ROLE])
else:
    {"produce": produce, "group": group, "read": read, "share": share}[ROLE]()
sys.exit(1 if watcher.failed else 0)
