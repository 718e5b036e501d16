"""What can happen to the shop. An event returns when its fault is over."""

import os
import random
import signal
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import TypeVar

import orders
from harness import Process, eventually, http
from harness.faults import delayed_writes
from harness.processes import PROGRAMS, launcher
from running_shop import BATCH_ROWS, BUCKET, Shop

# One broker that is down or full explains no standstill, because the others take over.
BROKER_RULES = ("under-min-isr", "offline-partitions")
GREY_RULES = ("disk-demoted", "replication-link", *BROKER_RULES)
BUCKET_RULES = ("backup-failing", "connector-failing", "table-failing")
EVERYTHING = ("brokers", "workers", "applications", "bucket", "database", "topics", "schema")
# A batch of Kafka has this many bytes before its records.
BATCH_HEADER = 61
# A restore point has the offsets of the source from before its records. The source writes this many in two seconds.
RESTORE_ROWS = 200
HELD_TOPICS = {"klamm.standby.connector.offsets.topics": "workers-offsets"}

Choice = TypeVar("Choice")


@dataclass(frozen=True)
class Turn:
    """The choices of the seed for one event."""

    seconds: int
    chance: random.Random

    def last(self) -> None:
        time.sleep(self.seconds)

    def choose(self, options: Sequence[Choice]) -> Choice:
        """Prints the choice, so that the reader of a failure knows which log to open."""
        chosen = self.chance.choice(options)
        print(f"{'':18}on {getattr(chosen, 'log', chosen)}", flush=True)
        return chosen


@dataclass(frozen=True)
class Kind:
    run: Callable[[Shop, Turn], None]
    # Two events of one round have none of these in common, so that the guarantees still apply.
    takes: tuple[str, ...]
    # The health checks that name it as the cause of a standstill.
    rules: tuple[str, ...] = ()
    # A fault lasts for a time that the seed chooses. Other events end when their work is done.
    seconds: tuple[int, ...] = (0,)
    # After it the source may repeat this many rows.
    repeats: int = 0
    # The shop is closed for it, so data stands still without a fault.
    closes: bool = False

    @property
    def name(self) -> str:
        return self.run.__name__


def kill(process: Process, turn: Turn) -> None:
    process.kill()
    turn.last()
    process.start()


def pause(process: Process, turn: Turn) -> None:
    process.signal(signal.SIGSTOP)
    turn.last()
    process.signal(signal.SIGCONT)


def kill_broker(shop: Shop, turn: Turn) -> None:
    kill(turn.choose(shop.brokers.nodes), turn)


def pause_broker(shop: Shop, turn: Turn) -> None:
    pause(turn.choose(shop.brokers.nodes), turn)


def hang_disk(shop: Shop, turn: Turn) -> None:
    with delayed_writes(turn.choose(shop.brokers.nodes), seconds=3600):
        turn.last()


def slow_disk(shop: Shop, turn: Turn) -> None:
    with delayed_writes(turn.choose(shop.brokers.nodes), seconds=1):
        turn.last()


def cut_link(shop: Shop, turn: Turn) -> None:
    """One broker reaches the others, but they do not reach its inter-broker listener."""
    pause(turn.choose(shop.brokers.proxies), turn)


def jump_clock(shop: Shop, turn: Turn) -> None:
    """One broker is ahead by more than the default retention, and then jumps back."""
    clock = shop.brokers.clocks[shop.brokers.nodes.index(turn.choose(shop.brokers.nodes))]
    clock.set_offset("+8d")
    turn.last()
    clock.set_offset("+0")


def kill_worker(shop: Shop, turn: Turn) -> None:
    kill(turn.choose(shop.workers), turn)


def pause_worker(shop: Shop, turn: Turn) -> None:
    pause(turn.choose(shop.workers), turn)


def kill_applications(shop: Shop, _: Turn) -> None:
    with shop.supervision:
        for application in shop.applications.values():
            application.kill()


def pause_bucket(shop: Shop, turn: Turn) -> None:
    pause(shop.store, turn)


def lose_head(shop: Shop, turn: Turn) -> None:
    """The bucket loses the list of a partition's objects, after some of their records have left the disks."""

    def has_offloaded() -> bool:
        return not any(shop.brokers.folder.glob(f"node-*/data/ledger-[01]/{0:020}.log"))

    eventually("the first records of the ledger are only in the bucket", has_offloaded)
    folder = eventually("the topic is described", lambda: shop.brokers.folder_in_bucket("ledger"))
    head = turn.choose([f"{folder}{partition}/head" for partition in (0, 1)])

    client = shop.store.client()
    client.head_object(Bucket=BUCKET, Key=head)
    client.delete_object(Bucket=BUCKET, Key=head)
    eventually(f"{head} is written again", lambda: head in shop.store.keys(BUCKET, folder))


def crash_database(shop: Shop, turn: Turn) -> None:
    """After SIGQUIT, PostgreSQL recovers as after a crash. A kill would leave its children running."""
    database = turn.choose([shop.database, shop.warehouse])
    database.signal(signal.SIGQUIT)
    database.child.wait()

    turn.last()
    database.start()


def fill_disk(shop: Shop, turn: Turn) -> None:
    """Its seconds count from the moment when the disk is full, because filling it can take longer than they last."""
    disk = turn.choose([shop.brokers.disk(index) for index in range(3)])
    launcher("fill-disk", disk)

    # The broker frees space meanwhile.
    end = time.monotonic() + turn.seconds
    while time.monotonic() < end:
        time.sleep(0.1)
        launcher("fill-disk", disk)

    launcher("free-disk", disk)


def flip_bit(shop: Shop, turn: Turn) -> None:
    """The share group does not read this topic: its client would reject the records before the broker repairs them."""
    disk = shop.brokers.disk(turn.chance.randrange(3))

    def closed_segments() -> list[Path]:
        return [file for folder in sorted(disk.glob("orders-[0-9]")) for file in sorted(folder.glob("*.log"))[:-1]]

    segment = turn.choose(eventually("a segment is closed", closed_segments))
    intact = segment.read_bytes()
    position = turn.chance.randrange(BATCH_HEADER, len(intact))
    with open(segment, "r+b") as file:
        os.pwrite(file.fileno(), bytes([intact[position] ^ 1 << turn.chance.randrange(8)]), position)

    eventually(f"byte {position} of {segment} is repaired", lambda: segment.read_bytes() == intact)


def add_partition(shop: Shop, _: Turn) -> None:
    def count() -> int:
        return shop.brokers.partitions("ledger")

    def grow() -> bool:
        return count() == wanted or shop.brokers.command("topics", "grow", "ledger", wanted) is not None

    wanted = eventually("the topic is described", count) + 1
    eventually(f"the ledger has {wanted} partitions", grow)


def move_replicas(shop: Shop, turn: Turn) -> None:
    """One broker loses its replicas of a topic, and then gets them anew and leads them."""
    topic = turn.choose(["ledger", "open", "carts"])
    ids = turn.chance.sample("123", 3)
    for replicas in (ids[1:], ids):
        shop.brokers.insist("cluster", "reassign", topic, "--to", ",".join(replicas), "--execute")

    shop.brokers.insist("cluster", "elect")


def add_column(shop: Shop, _: Turn) -> None:
    name = f"extra_{len(shop.orders.new_columns)}"
    orders.insist(shop.database, f"alter table orders add column if not exists {name} text")
    shop.orders.new_columns.append(name)


def widen_column(shop: Shop, _: Turn) -> None:
    """The JDBC sink changes no column, so its table comes first."""
    orders.insist(shop.warehouse, "alter table open_orders alter column quantity type bigint")
    orders.insist(shop.database, "alter table orders alter column quantity type bigint")
    shop.orders.quantities = orders.WIDE


def change_password(shop: Shop, turn: Turn) -> None:
    """The clients keep the old one for a while."""
    password = turn.chance.randbytes(8).hex()
    shop.brokers.set_password(password)
    turn.last()

    with shop.supervision:
        shop.stop_clients()
        shop.password = password
        shop.start_clients()


def restore_topic(shop: Shop, turn: Turn) -> None:
    """Its writer is stopped, so the backup has all that was committed. Its readers go on."""
    topic = turn.choose(["open", "carts"])
    with shop.supervision:
        shop.applications["book"].kill()
        shop.brokers.end_transaction("book")
        shop.brokers.wait_for_backup()

        shop.brokers.command("topics", "delete", topic)
        shop.brokers.command("topics", "restore", topic)


def restore_cluster(shop: Shop, turn: Turn) -> None:
    """All brokers and their disks are lost at once. The destinations keep what the backup lacks."""
    shop.brokers.wait_for_backup()
    turn.last()

    with shop.supervision:
        lost = shop.brokers
        for process in [*lost.nodes, *lost.proxies, *shop.workers, *shop.applications.values()]:
            process.kill()

        shop.restores += 1
        shop.brokers = shop.new_brokers(str(shop.restores), {"klamm.restore.url": lost.bucket})
        for page in shop.brokers.http:
            eventually("a restored broker is ready", lambda page=page: http("GET", f"{page}/readyz")[0] == 200)
        shop.start_clients()


def switch_over(shop: Shop, _: Turn) -> None:
    """A standby is promoted, and the shop moves to it. Nothing is lost or repeated."""
    former = shop.brokers
    standby = shop.new_brokers("promoted", {"klamm.standby.bootstrap.servers": former.bootstrap} | HELD_TOPICS)
    shop.admit_clients(standby)

    with shop.supervision:
        shop.stop_clients()
        former.insist("standby", "demote")
        standby.command("standby", "promote", "--wait", "5m")
        for process in [*former.nodes, *former.proxies]:
            process.kill()

        shop.brokers = standby
        shop.start_clients()


def upgrade(shop: Shop, _: Turn) -> None:
    """One process after the other gets the programs under test."""
    shop.programs = PROGRAMS
    for node in shop.brokers.nodes:
        assert node.stop() == 0, f"a broker has not stopped cleanly: {node.log}"
        node.env = node.env | {"KLAMM_BROKER": str(PROGRAMS / "klamm-broker")}
        shop.brokers.start().wait_until_whole()

    for worker in shop.workers:
        assert worker.stop() == 0, f"a worker has not stopped cleanly: {worker.log}"
        worker.command[0] = PROGRAMS / "klamm-worker"
        worker.start()


# The last outlasts the sessions, the local retention and the tombstones.
SHORT_OR_LONG = (1, 3, 10, 10, 25)
# The last is long enough for the doctor to be asked.
OUTAGE = (3, 10, 10, 55)

KINDS = [
    Kind(kill_broker, ("brokers",), BROKER_RULES, SHORT_OR_LONG),
    Kind(pause_broker, ("brokers",), BROKER_RULES, SHORT_OR_LONG, repeats=BATCH_ROWS),
    Kind(fill_disk, ("brokers",), BROKER_RULES, OUTAGE, repeats=BATCH_ROWS),
    Kind(hang_disk, ("brokers",), GREY_RULES, OUTAGE, repeats=BATCH_ROWS),
    Kind(slow_disk, ("brokers",), GREY_RULES, (15, 25), repeats=BATCH_ROWS),
    Kind(cut_link, ("brokers",), GREY_RULES, OUTAGE, repeats=BATCH_ROWS),
    Kind(jump_clock, ("brokers",), BROKER_RULES, (10, 25)),
    Kind(kill_worker, ("workers",), ("worker-down",), SHORT_OR_LONG, repeats=BATCH_ROWS),
    Kind(pause_worker, ("workers",), ("worker-down",), SHORT_OR_LONG, repeats=BATCH_ROWS),
    Kind(kill_applications, ("applications",)),
    Kind(pause_bucket, ("bucket",), BUCKET_RULES, OUTAGE),
    Kind(lose_head, ("bucket",)),
    Kind(crash_database, ("database",), ("connector-failing",), OUTAGE),
    Kind(flip_bit, ("topics",)),
    Kind(add_partition, ("topics",)),
    Kind(move_replicas, ("topics",), BROKER_RULES),
    Kind(add_column, ("schema",)),
    Kind(widen_column, ("schema",)),
    Kind(change_password, ("workers", "applications"), seconds=(3,), repeats=BATCH_ROWS, closes=True),
    Kind(restore_topic, ("brokers", "applications", "bucket", "topics"), closes=True),
    Kind(restore_cluster, EVERYTHING, seconds=(6,), repeats=RESTORE_ROWS, closes=True),
]
UPGRADE = Kind(upgrade, EVERYTHING)
SWITCH_OVER = Kind(switch_over, EVERYTHING, closes=True)
