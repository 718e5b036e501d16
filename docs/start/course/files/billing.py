import sys

from confluent_kafka import Consumer

consumer = Consumer(
    {
        "bootstrap.servers": "klamm:19092",
        "group.id": "billing",
        "auto.offset.reset": "earliest",  # for partitions in which the group has no offset yet
        "enable.auto.commit": False,
    }
)
consumer.subscribe(["parcels"])

for _ in range(int(sys.argv[1])):
    message = consumer.poll(timeout=30)
    if message is None or message.error():
        raise SystemExit(message.error() if message else "no record for 30 s")

    print(f"offset {message.offset()}: {(message.value() or b'').decode()}")
    consumer.commit(message=message, asynchronous=False)

consumer.close()
