import time
from collections import Counter

from confluent_kafka import KafkaError, Message, Producer

results: Counter[str] = Counter()


def count(error: KafkaError | None, message: Message) -> None:
    results["written" if error is None else "failed"] += 1


producer = Producer({"bootstrap.servers": "klamm:19092", "enable.idempotence": True})
producer.list_topics()  # connects, so that the time is only that of sending
start = time.monotonic()

for number in range(1000):
    producer.produce("payments", value=f"payment {number}", on_delivery=count)
    producer.poll(0)  # calls count for the answers that have arrived

producer.flush()
print(f"{results['written']} written and {results['failed']} failed in {time.monotonic() - start:.2f} s")
