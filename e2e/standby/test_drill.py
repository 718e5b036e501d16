"""The drill of docs/guides/standby.md, on secured clusters with Kafka Streams and Flink."""

import collections
import itertools
import signal
from pathlib import Path

import pytest
from background import running
from harness import eventually, http, install
from harness.klamm import write_properties
from harness.processes import Process
from sites import Site, login
from standbys import command, commits, problems, records, register, values, wait_until_equal
from word_count import start_count

BACKLOG = 20_000
PREFIXED = "--resource-pattern-type=prefixed"
RIGHTS = {
    "streams": {"--topic=words": ["Read"]}
    | {f"--{kind}=count {PREFIXED}": ["All"] for kind in ("topic", "group", "transactional-id")},
    "flink": {"--topic=orders": ["Read"], "--topic=shipments": ["Write"], "--group=flink": ["Read"]}
    | {f"--transactional-id=flink {PREFIXED}": ["Write"]},
}
NUMBERS = itertools.count()


def write(stopped, site):
    while not stopped.wait(0.2):
        numbers = list(itertools.islice(NUMBERS, 10))
        site.produce("orders", [str(number) for number in numbers])
        site.produce("words", [f"word {number % 7}" for number in numbers])


class Applications:
    def __init__(self, site, checkpoints, complete_until_millis=float("inf")):
        self.site = site
        files = {user: site.folder / f"{user}.properties" for user in RIGHTS}
        for user, file in files.items():
            write_properties(file, login(user) | {"bootstrap.servers": site.secure})
        self.streams = start_count(site, site.folder / f"state-{next(NUMBERS)}", files["streams"])

        # The guide's rule: the checkpoint, and the commit that follows it, are older than the fork.
        written = {file.stat().st_mtime * 1000: file for file in checkpoints.glob("*/chk-*/_metadata")}
        usable = [written[time].parent for time in sorted(written) if time + 1000 < complete_until_millis]

        flink = [f"org.apache.flink:flink-{name}:2.2.1" for name in ("clients", "connector-base")]
        more = ["org.apache.flink:flink-connector-kafka:5.0.0-2.2", "org.slf4j:slf4j-simple:1.7.36"]
        java = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx384m", "-cp"]
        java += [f"{install.maven('flink-2.2.1', *flink, *more)}/*", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn"]
        job = [Path(__file__).with_name("FlinkCopy.java"), files["flink"], checkpoints, *usable[-1:]]
        self.flink = Process([*java, *job], site.folder / "flink.log").start()

    def wait_until_done(self):
        """Input may be repeated, but none is skipped."""
        words = collections.Counter(values(self.site, "words"))
        orders = set(values(self.site, "orders"))

        def has_counted():
            counts = {record.key(): int(record.value()) for record in self.site.consume("counts")}
            return all(counts.get(word, 0) >= count for word, count in words.items())

        self.streams.wait_until("each word is counted", has_counted)
        self.flink.wait_until("each order is shipped", lambda: shipped(self.site) >= orders)

    def stop(self):
        self.streams.stop()
        self.flink.kill()


def shipped(site):
    return {record.value() for record in site.consume("shipments")}


@pytest.mark.long
def test_failover_rejoin_and_switch_back(tmp_path):
    checkpoints = tmp_path / "checkpoints"
    west = Site(tmp_path / "west", registry=True)
    for topic in ("words", "counts", "orders", "shipments"):
        west.create_topic(topic, 2)
    for user, rights in RIGHTS.items():
        west.add_user(user, rights)
    schemas = {"before": register(west, "before")}
    east = Site(tmp_path / "east", west, registry=True)
    [west_node], [east_node] = west.nodes, east.nodes

    with running(write, west):
        applications = Applications(west, checkpoints)
        applications.flink.wait_until("a checkpoint is copied", lambda: commits(east, "flink") and shipped(east))
        applications.streams.wait_until("Streams has offsets on the standby", lambda: commits(east, "count"))

        def is_open():
            status = command(east, "status")
            return any(one["open_transactions"] for one in status["topics"] if one["name"] == "shipments") and status

        # Flink's open transaction holds back nobody.
        eventually("the offsets are new", lambda: (status := is_open()) and status["offsets_age_millis"] < 5000)
        west.produce("words", [f"word {number % 7}" for number in range(BACKLOG)])
        eventually("the standby has the backlog", lambda: east.count("words") > BACKLOG)

        # The primary works through it, purges its repartition topic, and is lost before the standby has caught up.
        east_node.signal(signal.SIGSTOP)
        counted = west.count("counts")
        applications.streams.wait_until("Streams goes on", lambda: west.count("counts") > counted + 1000)
        register(west, "lost")
    lost_orders = records(west, "orders")
    west_node.signal(signal.SIGSTOP)
    applications.streams.kill()
    applications.flink.kill()
    east_node.signal(signal.SIGCONT)

    forks = {topic["name"]: topic["fork"] for topic in command(east, "failover", "--execute")["topics"]}
    schemas["after"] = register(east, "after")
    with running(write, east):
        complete_until = min(forks[topic]["complete_until_millis"] for topic in ("orders", "shipments"))
        applications = Applications(east, checkpoints, complete_until)
        west_node.signal(signal.SIGCONT)
        eventually("it has no clients", lambda: not command(west, "rejoin", "--to", east.secure)["active_clients"])
        saved = command(west, "rejoin", "--to", east.secure, "--execute")["cut_topics"]
    applications.wait_until_done()

    [cut_orders] = [name for name in saved if name.startswith("_klamm-cut.orders.")]
    beyond_fork = [record for record in lost_orders if record[1] >= forks["orders"]["ends"][record[0]]]
    assert beyond_fork and records(west, cut_orders) == beyond_fork

    applications.stop()
    command(east, "demote")
    command(west, "promote")
    repeated = len(values(west, "shipments")) - len(shipped(west))

    with running(write, west):
        applications = Applications(west, checkpoints)
        ended = west.count("orders")
        eventually("there are new orders", lambda: west.count("orders") > ended)
    applications.wait_until_done()
    applications.stop()

    assert len(values(west, "shipments")) - len(shipped(west)) == repeated, "a switchover repeats nothing"
    for topic in ("words", "counts", "orders", "shipments"):
        wait_until_equal(west, east, topic)
    for name, number in schemas.items():
        assert name in http("GET", f"{west.registry}/schemas/ids/{number}")[1]["schema"]
    eventually("neither has a problem", lambda: problems(west) + problems(east) == "")
    assert west_node.is_running() and east_node.is_running()
