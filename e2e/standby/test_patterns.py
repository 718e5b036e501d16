"""Teams move one by one."""

from confluent_kafka import Consumer, KafkaError, TopicPartition
from harness.klamm import klamm
from harness.processes import eventually
from standbys import begin, command, problems, refusal, standby_of, transactional, values, wait_for_problem


def test_a_promoted_pattern_is_its_teams(source, tmp_path):
    for topic in ("shop.orders", "shop.counts", "bank.payments"):
        source.create_topic(topic)
        source.produce(topic, [b"old"])
    begin(other_team := transactional(source, "bank"), "bank.payments", b"open")
    standby = standby_of(source, tmp_path / "standby")

    def run(*words):
        return klamm(*words, "-b", standby.bootstrap, check=False)

    def consume():
        consumer = Consumer(source.client_settings() | {"group.id": "shop", "auto.offset.reset": "earliest"})
        consumer.subscribe(["shop.orders"])
        eventually("it has a partition", lambda: consumer.poll(0.1) or consumer.assignment())
        return consumer

    consumer = consume()
    consumer.commit(offsets=[TopicPartition("shop.orders", 0, 1)], asynchronous=False)
    dry_run = run("standby", "promote", "shop.*", "--dry-run")
    assert dry_run.returncode == 1 and "the group shop still consumes shop.orders" in dry_run.stdout
    assert "shop.counts" in dry_run.stdout and "bank.payments" not in dry_run.stdout
    consumer.close()
    eventually("nothing is in the way", lambda: run("standby", "promote", "shop.*", "--dry-run").returncode == 0)
    assert refusal(standby, "shop.orders") == KafkaError.POLICY_VIOLATION
    assert "prefix with * at its end" in run("standby", "promote", r"shop\..*").stderr

    promoted = command(standby, "promote", "shop.*")["topics"]
    assert [topic["name"] for topic in promoted] == ["shop.counts", "shop.orders"]
    assert run("topics", "delete", "shop.counts").returncode == 0
    assert run("topics", "create", "bank.loans").returncode == 1

    # The copy of a later topic shows that the source was read since the deletion.
    source.create_topic("bank.loans")
    eventually("the others are still copied", lambda: "bank.loans" in standby.admin().list_topics().topics)
    for topic in ("shop.counts", "shop.returns"):
        standby.create_topic(topic)
        standby.produce(topic, [b"new"])
        assert values(standby, topic) == [b"new"]
    assert problems(standby) == ""

    consumer = consume()
    wait_for_problem(standby, "shop.orders is promoted, and the group shop still consumes it in the source")
    consumer.close()
    source.produce("shop.counts", [b"forgotten"])
    wait_for_problem(standby, "shop.counts is promoted, and still gets records in the source")
    other_team.abort_transaction()
