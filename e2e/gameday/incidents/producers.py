"""Producers whose records are refused, delayed or never sent, and clients that leak."""

import socket
import struct
import time
from functools import partial

from applications import Application, Loop
from clusters import SecuredCluster, WatchedCluster
from on_call import incident

SECURED = ("secured", SecuredCluster)


def fix_records(application):
    application.feed.shape = lambda number: {}


@incident("https://github.com/PostHog/posthog/issues/3068")
def some_records_are_too_large(team):
    """One event in five is above the limit of the topic. Nobody reads the producer's errors, so these are lost."""
    app = Application(team, config={"max.message.bytes": 10_000}, producer={"batch.size": 5000}).start()
    team.warm_up(app)
    app.feed.shape = lambda number: {} if number % 5 else {"value": "x" * 12_000}

    team.expect_alert("ProducerFailing")
    team.expect_cause(app.topic, r"max\.message\.bytes")
    team.resolve(app, lambda: fix_records(app), cure="klamm topics alter")


@incident("https://github.com/smallrye/smallrye-reactive-messaging/issues/2270")
def records_without_a_key_for_a_compacted_topic(team):
    """A new version of the producer leaves out the key, which a compacted topic needs."""
    app = Application(team, config={"cleanup.policy": "compact"}).start()
    team.warm_up(app)
    app.feed.shape = lambda number: {"key": None}

    team.expect_alert("ProducerLosingRecords")
    team.expect_cause(app.topic, r"\bkey\b")
    team.resolve(app, lambda: fix_records(app))


@incident("https://github.com/apache/kafka/pull/13709")
def timestamps_in_nanoseconds(team):
    """The producer passes nanoseconds as milliseconds, which lie far in the future."""
    app = Application(team).start()
    team.warm_up(app)
    app.feed.shape = lambda number: {"timestamp": time.time_ns()}

    team.expect_alert("ProducerLosingRecords")
    team.expect_cause(app.topic, "timestamp")
    team.resolve(app, lambda: fix_records(app), cure="klamm topics alter")


@incident("https://github.com/confluentinc/librdkafka/issues/1238")
def timestamps_in_seconds(team):
    """The producer passes seconds as milliseconds. Its records date from 1970, so Kafka's rule deletes them."""
    app = Application(team, config={"klamm.retention.from": "timestamp"})
    app.feed.shape = lambda number: {"timestamp": int(time.time())}
    team.begin()
    app.start()

    team.expect_alert("ProducerLosingRecords", "ProducerFailing")
    team.expect_cause(app.topic, "timestamp")
    team.resolve(app, lambda: fix_records(app), cure="klamm topics alter", is_expiring=True)

    # The consumer is faster than retention, so only the topic shows whether records are kept now.
    app.feed.acknowledged.clear()
    team.wait_until("a record is acknowledged", lambda: app.feed.acknowledged)
    _, offset = min(app.feed.acknowledged.copy())
    time.sleep(30)
    if offset not in [record.offset() for record in team.cluster.consume(app.topic)]:
        team.miss("retention still deletes new records")


@incident(
    "https://www.netdata.cloud/guides/kafka/kafka-quota-throttling/",
    miss="The broker knows only the default timeout of each library. With another one, the quota is only a hint.",
)
def producer_is_throttled_until_records_time_out(team):
    """Traffic outgrows the quota of a producer. Its records wait in its buffer until they time out."""
    # The timeout is the default of Java. A throttled idempotent producer of librdkafka would keep a core busy.
    settings = {"message.timeout.ms": 120_000, "batch.size": 4000, "enable.idempotence": False}
    app = Application(team, size=1000, producer=settings)
    team.cluster.run(f"klamm quotas set --client-id {team.name}-producer producer_byte_rate=2000")
    team.warm_up(app.start())
    app.feed.rate = 4

    def delete_quota():
        team.cluster.run(f"klamm quotas delete --client-id {team.name}-producer producer_byte_rate")

    team.expect_alert("ProducerFailing")
    team.expect_cause("quota", "producer_byte_rate")
    team.wait_until("a record has timed out", lambda: app.feed.errors, 400)
    team.resolve(app, delete_quota, cure="klamm quotas (set|delete)")


@incident("https://github.com/fluent/fluent-bit/issues/6262")
def log_shipper_stops_sending(team):
    """A log shipper hangs without an error. Its team has declared that the topic is never idle for two minutes."""
    app = Application(team, config={"klamm.max.idle.ms": 120_000}).start()
    team.warm_up(app)
    app.feed.rate = 0

    def restart():
        app.feed.rate = 1

    team.expect_alert("TopicIdle")
    team.expect_cause(app.topic, "idle|no record")
    team.resolve(app, restart)


@incident("https://github.com/elastic/beats/issues/33248")
def topic_is_deleted_under_its_producer(team):
    """Somebody deletes a topic that is in use, and topics are not created on demand. The producer keeps asking."""
    app = Application(team, producer={"message.timeout.ms": 60_000}).start()
    team.warm_up(app)
    app.service.stop()
    team.cluster.run(f"klamm topics delete {app.topic}")

    def create_topic():
        team.cluster.run(f"klamm topics create {app.topic} --if-not-exists")
        app.feed.restart()
        app.service.start()

    team.expect_alert("ProducerLosingRecords", "ProducerFailing")
    team.expect_cause(app.topic, "not exist|unknown.topic|deleted")
    # The records have gone with the topic.
    app.feed.acknowledged.clear()
    app.service.handled.clear()
    team.resolve(app, create_topic)


def allow(team):
    names = f"--allow-principal {team.name} --topic {team.name}- --group {team.name}- --pattern prefixed"
    team.cluster.run(f"klamm acls add {names} --producer --consumer")


@incident("https://github.com/JiRaska/open-bank-oss/pull/1250", SECURED)
def producer_lacks_an_acl(team):
    """A change of the permissions overlooks one service. Each of its audit events is denied and dropped."""
    app = Application(team, producer=team.cluster.set_password(team.name, "dummy-secret"))
    allow(team)
    team.warm_up(app.start())
    team.cluster.run(f"klamm acls delete --principal {team.name} --topic {team.name}- --pattern prefixed --execute")

    def grant():
        allow(team)
        app.feed.restart()

    team.expect_alert("AuthorizationsFail", "ProducerLosingRecords")
    team.expect_cause(app.topic, f"User:{team.name}|user is {team.name}", "denied|ACL")
    team.resolve(app, grant, cure="klamm acls add")


@incident("https://github.com/confluentinc/confluent-kafka-dotnet/issues/2102", SECURED)
def password_is_rotated(team):
    """A password is rotated. At its next connection the producer still has the old one, and fails in a loop."""
    app = Application(team, producer=team.cluster.set_password(team.name, "dummy-old"))
    allow(team)
    team.warm_up(app.start())
    settings = team.cluster.set_password(team.name, "dummy-new")
    app.feed.restart()

    def reload_password():
        app.feed.settings |= settings
        app.feed.restart()

    team.expect_alert("ClientsLockedOut", "AuthenticationsFail")
    team.expect_cause("SASL|authenticat", "password", about="authenticat")
    team.resolve(app, reload_password)


LIMITS = {"max.connections": 400, "klamm.max.producers.per.partition": 100}
LEAKS = ("leaks", partial(WatchedCluster, settings=LIMITS))
API_VERSIONS = struct.pack(">ihhih", 10, 18, 0, 1, -1)


@incident("https://github.com/pinterest/secor/issues/233", LEAKS)
def connections_leak(team):
    """An archiver opens connections and never closes them. It takes days to reach the limit, so the last tenth of the
    way is slow here: the alert has to come before clients are refused.
    """
    app = Application(team).start()
    team.begin()
    broker = ("127.0.0.1", team.cluster.ports[0])

    def leak(loop):
        connections = []
        while loop.goes_on(0.5 if len(connections) < 350 else 60):
            connections.append(socket.create_connection(broker, source_address=("127.0.0.7", 0)))
            # A client library refreshes its metadata, so its connections never count as idle.
            for connection in connections[-1:] if len(connections) < 350 else connections:
                connection.sendall(API_VERSIONS)
                connection.recv(4096)
        for connection in connections:
            connection.close()

    archiver = Loop(team, leak)

    team.expect_alert("ConnectionsRefused")
    team.expect_cause("connections", about=r"127\.0\.0\.7")
    team.resolve(app, archiver.stop)


@incident(
    "https://www.conduktor.io/blog/pagerduty-kafka-outage-lessons",
    LEAKS,
    miss="The broker evicts idle producers and is not harmed, so it has no alert. A hint names the client.",
)
def producer_for_each_request(team):
    """A new feature creates a producer for each request. The brokers have to remember ever more producer ids."""
    app = Application(team).start()
    team.warm_up(app)

    def serve_requests(loop):
        while loop.goes_on(1):
            app.feed.send_now(1)

    feature = Loop(team, serve_requests)

    team.expect_alert("ProducerFailing")
    team.expect_cause("one producer|reuse")
    team.resolve(app, feature.stop)
