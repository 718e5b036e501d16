"""One run of a row on one cluster, with new topics, groups and clients."""

import time
from collections.abc import Callable
from dataclasses import replace
from threading import Barrier

from harness import eventually
from harness.nodes import rack_of

from everyday.applications import EXACTLY_ONCE, LIBRARIES, Applications
from everyday.cluster import BROKERS, DefaultCluster, client_port, name_group, rotate
from everyday.history import PARTITIONS, History
from everyday.verdict import Outcome

RECOVERY_S = 30


class Run:
    """Klamm and Kafka elect different controllers, so victims, leaders and coordinators are chosen by role.

    `brokers` and `controllers` end with the active controller. Each broker leads one partition of each topic. The first
    coordinates the transactions and the groups that rebalance, and the last the groups that start later.
    """

    def __init__(self, cluster: DefaultCluster, name: str, both_sides: Barrier) -> None:
        self.cluster = cluster
        self.both_sides = both_sides
        active = cluster.active_controller()
        self.brokers = sorted(BROKERS, key=lambda node: node == active)
        self.controllers = sorted(cluster.controllers, key=lambda node: node == active)

        self.topics = {library: f"{name}-{library}" for library in LIBRARIES}
        self.groups = {library: name_group(f"{name}-{library}", self.brokers) for library in LIBRARIES}
        self.new_groups = {one: name_group(f"{name}-{one}-new", rotate(self.brokers, -1)) for one in LIBRARIES}

        # An open transaction would hold up the consumers, so these clients have their own topics.
        self.topics |= {client: f"{name}-{client.replace('/', '-')}" for client in EXACTLY_ONCE}
        ids = {client: name_group(self.topics[client], self.brokers) for client in EXACTLY_ONCE}
        self.applications = Applications(cluster.folder / name, self.topics, ids)

    def warm_up(self) -> None:
        self.cluster.create_topics(self.topics.values(), [rotate(self.brokers, index) for index in PARTITIONS], {})

        # With follower fetching, the consumers read all partitions from the first victim.
        rack = rack_of(self.brokers[0]) if self.cluster.is_zoned else ""
        self.applications.start(",".join(f"127.0.0.1:{client_port(node)}" for node in self.brokers), rack)
        self.applications.join("first", self.groups)

        def is_warm(history: History) -> bool:
            assert not (stalled := history.find_stalled(0)), stalled
            return history.is_answered(time.monotonic() - 2)

        eventually(f"the clients of {self.cluster.kind} read and write", lambda: self.applications.ask(is_warm))

    def check_placement(self) -> None:
        """A busy machine can cause a failover during the warm-up. The measurement begins after this step."""
        self.cluster.settle()
        self.began = time.monotonic()
        assert self.cluster.coordinators(self.groups.values()) == {self.brokers[0]}

    def rebalance(self) -> None:
        self.applications.join("second", self.groups)

    def start_new_groups(self) -> None:
        self.applications.join("new", self.new_groups)

    def wait_at_most(self, deadline: float, condition: Callable[[History], bool]) -> bool:
        while not (holds := self.applications.ask(condition)) and time.monotonic() < deadline:
            time.sleep(0.1)
        return holds

    def measure(self, disturb: Callable[["Run"], None]) -> Outcome:
        applications = self.applications
        applications.note(f"the disturbance begins, with brokers {self.brokers} and controllers {self.controllers}")
        disturb(self)
        applications.note("the disturbance has ended")
        ended = time.monotonic()

        stalled = []
        if not self.wait_at_most(ended + RECOVERY_S, lambda history: not history.find_stalled(ended)):
            # kafka-go commits each record, so a backlog can take it longer. It reads nevertheless.
            stalled = applications.ask(lambda history: history.find_stalled(ended + RECOVERY_S / 2, may_lag=True))

        applications.stop_sending.set()
        self.wait_at_most(time.monotonic() + RECOVERY_S, lambda history: history.is_answered(time.monotonic()))
        closed = time.monotonic()
        applications.close()

        self.cluster.settle(elect=False)
        stored = self.cluster.count_values(self.topics.values())
        self.cluster.delete_topics(self.topics.values())

        return {
            client: replace(
                applications.history.assess(client, stored, self.began, closed),
                stalled=tuple(text for one, text in stalled if one == client),
            )
            for client in applications.producers
        }
