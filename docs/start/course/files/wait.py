import time

from confluent_kafka import KafkaError, Message, Producer


def check(error: KafkaError | None, message: Message) -> None:
    if error is not None:
        raise SystemExit(f"stopped at {message.value()!r}: {error.str()}")


producer = Producer({"bootstrap.servers": "klamm:19092", "enable.idempotence": True})
producer.list_topics()  # connects, so that the time is only that of sending
start = time.monotonic()

for number in range(1000):
    producer.produce("payments", value=f"payment {number}", on_delivery=check)
    producer.flush()  # waits for the answer

print(f"1000 written in {time.monotonic() - start:.2f} s")
