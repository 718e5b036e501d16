import time

from confluent_kafka import Producer

producer = Producer({"bootstrap.servers": "klamm:19092", "enable.idempotence": True})
producer.list_topics()  # connects, so that the time is only that of sending
start = time.monotonic()

for number in range(1000):
    producer.produce("payments", value=f"payment {number}")

producer.flush()  # without it, the program would end before the buffer is sent
print(f"1000 sent in {time.monotonic() - start:.2f} s")
