from confluent_kafka import KafkaError, Message, Producer


def report(error: KafkaError | None, message: Message) -> None:
    if error is not None:
        raise SystemExit(f"not delivered: {error}")
    print(f"partition {message.partition()}, offset {message.offset()}")


producer = Producer(
    {
        "bootstrap.servers": "localhost:9092",
        "enable.idempotence": True,  # implies acks=all
        "partitioner": "murmur2_random",  # the same partition for a key as in Java
    }
)
for customer, item in [("ann", "tea"), ("bob", "rice"), ("ann", "milk")]:
    producer.produce("orders", key=customer, value=item, on_delivery=report)
producer.flush()
