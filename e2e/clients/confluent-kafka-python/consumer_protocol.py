"""A plug-in of pytest that gives each consumer the consumer protocol (KIP-848). The tests are older than it."""

from typing import Any

import confluent_kafka

# librdkafka refuses them with this protocol, because the broker decides.
CLASSIC_SETTINGS = ("partition.assignment.strategy", "session.timeout.ms", "heartbeat.interval.ms")


def with_consumer_protocol(consumer: Any) -> Any:
    def create(settings: dict[str, Any]) -> Any:
        kept = {name: value for name, value in settings.items() if name not in CLASSIC_SETTINGS}
        return consumer(kept | {"group.protocol": "consumer"})

    return create


for kind in ("Consumer", "DeserializingConsumer"):
    setattr(confluent_kafka, kind, with_consumer_protocol(getattr(confluent_kafka, kind)))
