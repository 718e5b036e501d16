"""The same login with four clients. Each writes a record to a topic and reads it in a group, or raises its first error."""
import io
import logging
import os
import subprocess
from contextlib import closing
from dataclasses import dataclass
from functools import cache
from pathlib import Path

import confluent_kafka
import kafka

from nodes import run


@dataclass
class Login:
    """A user with SASL, or a client certificate. The files are those of secured/certificates.sh."""
    address: str
    mechanism: str = ""
    user: str = ""
    password: str = ""
    certificate: str = ""

    def protocol(self):
        return "SASL_SSL" if self.mechanism else "SSL"

    def write_properties(self):
        lines = [f"security.protocol={self.protocol()}", "ssl.truststore.location=trust.jks", "ssl.truststore.password=truststore-secret"]
        if self.mechanism:
            module = "plain.PlainLoginModule" if self.mechanism == "PLAIN" else "scram.ScramLoginModule"
            jaas = f'org.apache.kafka.common.security.{module} required username="{self.user}" password="{self.password}";'
            lines += [f"sasl.mechanism={self.mechanism}", f"sasl.jaas.config={jaas}"]
        if self.certificate:
            lines += ["ssl.keystore.type=PEM", f"ssl.keystore.location={self.certificate}"]
        Path("client.properties").write_text("\n".join(lines))

    def tool_options(self):
        self.write_properties()
        return "--bootstrap-server", self.address, "--command-config", "client.properties"

    def librdkafka_settings(self):
        settings = {
            "bootstrap.servers": self.address, "security.protocol": self.protocol(), "ssl.ca.location": "ca.crt",
            "sasl.mechanism": self.mechanism, "sasl.username": self.user, "sasl.password": self.password,
            "ssl.certificate.location": self.certificate, "ssl.key.location": self.certificate,
        }
        return {name: value for name, value in settings.items() if value}


@cache
def jvm():
    """One process serves all checks, because its start takes longer than they do."""
    return subprocess.Popen("java-round-trips", stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)


def java(login, topic, group):
    login.write_properties()
    print(login.address, topic, group, file=jvm().stdin, flush=True)
    result = next(line for line in jvm().stdout if line.startswith("result: "))
    assert "Exception" not in result, result
    return result


def librdkafka(login, topic, group):
    settings, outcomes = login.librdkafka_settings(), []
    producer = confluent_kafka.Producer(settings | {"error_cb": outcomes.append})
    producer.produce(topic, "hello", on_delivery=lambda error, _: outcomes.append(error))
    while not outcomes:
        producer.poll(0.1)
    del producer  # it would try again as long as the exception exists
    assert not outcomes[0], outcomes[0]
    with confluent_kafka.Consumer(settings | {"group.id": group, "auto.offset.reset": "earliest"}) as consumer:
        consumer.subscribe([topic])
        record = consumer.poll()
        assert not record.error(), record.error()
        return record.value().decode()


def kafka_python(login, topic, group):
    settings = {
        "bootstrap_servers": login.address, "security_protocol": login.protocol(), "ssl_cafile": "ca.crt",
        "sasl_mechanism": login.mechanism, "sasl_plain_username": login.user, "sasl_plain_password": login.password,
        "ssl_certfile": login.certificate, "ssl_keyfile": login.certificate,
    }
    settings = {name: value for name, value in settings.items() if value}
    with closing(connect_kafka_python(settings)) as producer:
        producer.send(topic, b"hello").get()
    with closing(kafka.KafkaConsumer(topic, group_id=group, auto_offset_reset="earliest", **settings)) as consumer:
        return next(consumer).value.decode()


def connect_kafka_python(settings):
    """Returns a producer. The library only logs why it cannot log in, and raises a timeout."""
    log = io.StringIO()
    logging.getLogger("kafka").handlers = [logging.StreamHandler(log)]
    for attempt in range(6):
        try:
            return kafka.KafkaProducer(enable_idempotence=False, bootstrap_timeout_ms=1000 << attempt, **settings)
        except kafka.errors.KafkaTimeoutError:
            if "AuthenticationFailed" in log.getvalue() or "[SSL:" in log.getvalue():
                break
    raise ConnectionError(log.getvalue())


def franz_go(login, topic, group):
    return run(os.environ["FRANZ_GO"], *(f"-{name}={value}" for name, value in vars(login).items()), topic, group)
