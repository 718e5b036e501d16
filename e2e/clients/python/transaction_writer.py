"""A transactional producer of librdkafka, which uses the protocol before KIP-890. It prints one line of JSON for each
transaction until its input ends, and leaves the last transaction open. e2e/operator/src/history reads the lines.

transaction_writer.py write BOOTSTRAP TOPIC PARTITIONS NAME FIRST     FIRST is the number of its first transaction
"""
import faulthandler
import json
import os
import random
import sys
import threading
import time
from concurrent.futures import Future, TimeoutError

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition

BOOTSTRAP, TOPIC, PARTITIONS, NAME, FIRST = sys.argv[2], sys.argv[3], int(sys.argv[4]), sys.argv[5], int(sys.argv[6])
BASE = {"bootstrap.servers": BOOTSTRAP, "socket.timeout.ms": 6000, "reconnect.backoff.max.ms": 1000, "log_level": 3}
LIMIT_S = 10
FILLING = "x" * 200
stop = threading.Event()
disturbed = threading.Event()
group = Consumer(BASE | {"group.id": NAME, "isolation.level": "read_committed", "enable.auto.commit": False})


def print_operation(begin: int, kind: str, **more: object) -> None:
    print(json.dumps({"process": NAME, "begin": begin, "end": time.monotonic_ns(), "kind": kind} | more), flush=True)


def watch_input() -> None:
    sys.stdin.read()
    stop.set()


def note_error(_error: KafkaError) -> None:
    disturbed.set()


def start_session() -> Producer:
    disturbed.clear()
    settings = {"transactional.id": NAME, "transaction.timeout.ms": LIMIT_S * 1000, "error_cb": note_error}
    producer = Producer(BASE | settings)
    producer.init_transactions(LIMIT_S)
    begin, [committed] = time.monotonic_ns(), group.committed([TopicPartition(TOPIC, 0)], LIMIT_S)
    if not committed.error:
        print_operation(begin, "offset", offset=committed.offset if committed.offset >= 0 else None)
    return producer


def send_offsets(producer: Producer, number: int) -> None:
    """librdkafka's call can outlast its timeout: if the group's coordinator has left the metadata, it waits until the
    next connection changes. The thread of such a call is left behind with its producer, whom the next session fences.
    """
    ended: Future[None] = Future()

    def send() -> None:
        try:
            offsets = [TopicPartition(TOPIC, 0, number)]
            ended.set_result(producer.send_offsets_to_transaction(offsets, group.consumer_group_metadata(), LIMIT_S))
        except KafkaException as error:
            ended.set_exception(error)

    threading.Thread(target=send, daemon=True).start()
    ended.result(LIMIT_S + 1)


def run_transaction(producer: Producer, number: int) -> None:
    begin, outcome, is_last = time.monotonic_ns(), "fail", stop.is_set()
    records = [(random.randrange(PARTITIONS), number * 10 + index) for index in range(random.randint(2, 6))]
    try:
        producer.begin_transaction()
        for partition, value in records:
            producer.produce(TOPIC, f"{value} {FILLING}", partition=partition)
        send_offsets(producer, number)
        producer.flush(LIMIT_S)
        time.sleep(random.random() / 10)
        if not is_last and number % 4 == 0:
            producer.abort_transaction(LIMIT_S)
        elif not is_last:
            outcome = "unknown"
            producer.commit_transaction(LIMIT_S)
            outcome = "ok"
    finally:
        print_operation(begin, "transaction", number=number, records=records, outcome=outcome)
        if is_last:
            os._exit(0)


def main() -> None:
    threading.Thread(target=watch_input, daemon=True).start()
    producer: Producer | None = None
    for number in range(FIRST, sys.maxsize):
        # a turn has five calls that wait up to LIMIT_S each; if it takes much longer, this prints where it hangs
        faulthandler.dump_traceback_later(7 * LIMIT_S)
        try:
            producer = start_session() if producer is None else producer
            began = time.monotonic()
            run_transaction(producer, number)
            # In this protocol a request that was given up may still end the next transaction. A new epoch fences it.
            if disturbed.is_set() or time.monotonic() - began > 1 or number % 50 == 0:
                producer = None
        except (KafkaException, TimeoutError) as error:
            print(f"{NAME}: {error!r}", file=sys.stderr, flush=True)
            producer = None


main()
