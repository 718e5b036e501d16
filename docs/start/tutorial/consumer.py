from confluent_kafka import Consumer

consumer = Consumer(
    {
        "bootstrap.servers": "localhost:9092",
        "group.id": "billing",
        "auto.offset.reset": "earliest",
        "enable.auto.commit": False,
    }
)
consumer.subscribe(["orders"])
while (message := consumer.poll(timeout=10)) is not None:
    if message.error() is not None:
        raise SystemExit(f"not read: {message.error()}")
    key, value = message.key() or b"", message.value() or b""
    print(f"{key.decode()}: {value.decode()}")
    consumer.commit(message=message, asynchronous=False)
consumer.close()
