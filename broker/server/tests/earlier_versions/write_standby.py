"""`write_standby.py PROGRAMS COMMIT` archives the log directories of a standby and of its source.

PROGRAMS is the folder with `klamm` and `klamm-broker` of that commit. The source stops cleanly, so it writes its append
times, and the standby is killed. `../server/earlier_standby.rs` describes the content. It needs confluent-kafka.
"""

import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

PROGRAMS, COMMIT = Path(sys.argv[1]).resolve(), sys.argv[2]
PORT = int(os.environ.get("PORT", "29392"))  # the first of four free ports


class Broker:
    def __init__(self, folder, port, more=""):
        self.folder, self.address, self.process = folder, f"127.0.0.1:{port}", None
        self.settings = {"bootstrap.servers": self.address, "log_level": 0}
        folder.mkdir()
        (folder / "broker.properties").write_text(
            f"node.id=3\nlog.dirs=data\nlisteners=PLAINTEXT://{self.address}\n"
            f"klamm.http.listener=127.0.0.1:{port + 1}\noffsets.topic.num.partitions=1\n{more}"
        )
        assert self.run("format").wait() == 0

    def run(self, *words):
        return subprocess.Popen([PROGRAMS / "klamm-broker", *words, "--config", "broker.properties"], cwd=self.folder)

    def start(self):
        self.process = self.run()
        AdminClient(self.settings).list_topics(timeout=120)

    def stop(self):
        self.process.terminate()
        assert self.process.wait() == 0

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()

    def klamm(self, *words):
        return subprocess.check_output([PROGRAMS / "klamm", *words, "-b", self.address])

    def status(self):
        command = [PROGRAMS / "klamm", "standby", "status", "-o", "json", "-b", self.address]
        return json.loads(subprocess.run(command, stdout=subprocess.PIPE, check=False).stdout)

    def produce(self, topic, count):
        """The value is the time of sending. The timestamp says nothing about it."""
        producer = Producer(self.settings)
        producer.list_topics(topic, timeout=120)
        for _ in range(count):
            producer.produce(topic, str(time.time_ns() // 10**6), timestamp=1000)
        assert producer.flush(120) == 0

    def commit(self, group, offset):
        consumer = Consumer(self.settings | {"group.id": group})
        consumer.commit(offsets=[TopicPartition("orders", 0, offset)], asynchronous=False)

    def committed(self, group):
        consumer = Consumer(self.settings | {"group.id": group})
        return consumer.committed([TopicPartition("orders", 0)], 120)[0].offset

    def end(self, topic):
        consumer = Consumer(self.settings | {"group.id": "none"})
        return consumer.get_watermark_offsets(TopicPartition(topic, 0), 120)[1]

    def archive(self):
        file = Path(__file__).resolve().parent / f"{COMMIT}-{self.folder.name}.tar.gz"
        options = ["--create", "--gzip", "--sparse", "--sort=name", "--owner=0", "--group=0", "--numeric-owner"]
        subprocess.run(["tar", *options, "--file", file, "--directory", self.folder / "data", "."], check=True)


def wait_until(condition):
    deadline = time.monotonic() + 120
    while True:
        try:
            if condition():
                return
        except KafkaException as error:
            print(error)
        assert time.monotonic() < deadline
        time.sleep(0.1)


def write(source, standby):
    source.start()
    admin = AdminClient(source.settings)
    topics = [NewTopic(name, 1, 1, config={"retention.ms": "-1"}) for name in ("orders", "promoted", "stopped")]
    for created in admin.create_topics(topics).values():
        created.result()

    for topic in ("promoted", "stopped", "orders"):
        source.produce(topic, 5)
    time.sleep(5)  # the distance between the two append times
    source.produce("orders", 5)
    offsets = {"copied": 4, "deleted": 6, "moved": 2}
    for group, offset in offsets.items():
        source.commit(group, offset)

    standby.start()
    wait_until(lambda: all(standby.committed(group) == offset for group, offset in offsets.items()))
    standby.commit("moved", 7)
    standby.commit("own", 5)
    standby.klamm("standby", "promote", "promoted")

    # The source loses records that the standby has.
    source.stop()
    shutil.copytree(source.folder / "data", source.folder / "earlier")
    source.start()
    source.produce("stopped", 2)
    wait_until(lambda: standby.end("stopped") == 7)
    source.stop()
    shutil.rmtree(source.folder / "data")
    (source.folder / "earlier").rename(source.folder / "data")
    source.start()
    wait_until(lambda: standby.status()["stopped_partitions"] == 1)

    standby.kill()
    source.stop()


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        follows = f"klamm.standby.bootstrap.servers=127.0.0.1:{PORT}\nklamm.standby.interval.ms=500\n"
        brokers = [Broker(Path(scratch, "source"), PORT), Broker(Path(scratch, "standby"), PORT + 2, follows)]
        try:
            write(*brokers)
        finally:
            for broker in brokers:
                broker.kill()
        for broker in brokers:
            broker.archive()
