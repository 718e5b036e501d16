"""The disturbances. During each, the running groups rebalance and new groups start."""

import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from functools import partial

from harness.faults import limited_cpu, paused
from harness.links import delayed_packets, lost_packets, silent_ports

from everyday.cluster import OFFSETS, TRANSACTIONS, controller_port, rotate
from everyday.run import Run

DEGRADED_S = 10
# New groups start after two thirds of this time, when a broker's session of 9 s has expired.
OUTAGE_S = 15
BETWEEN_STEPS_S = 2
CPU_LIMIT = 0.02


def endure(run: Run, seconds: float, fault: AbstractContextManager[None]) -> None:
    with fault:
        run.rebalance()
        time.sleep(seconds * 2 / 3)
        run.start_new_groups()
        time.sleep(seconds / 3)


@contextmanager
def stopped(run: Run, nodes: list[int]) -> Iterator[None]:
    for node in nodes:
        run.cluster.nodes[node].stop()
    yield
    run.cluster.start(nodes)


def pause(seconds: int, count: int, run: Run) -> None:
    endure(run, seconds, paused([run.cluster.nodes[node] for node in run.brokers[:count]]))


def lose_quorum(run: Run) -> None:
    """All brokers stay healthy, so combined nodes lose only their controller listeners."""
    if run.controllers == run.brokers:
        endure(run, OUTAGE_S, silent_ports(map(controller_port, run.controllers)))
    else:
        endure(run, OUTAGE_S, stopped(run, run.controllers[1:]))


def three_steps(run: Run) -> Iterator[int]:
    """Both sides begin each step together. Otherwise the faster broker's clients would get less time to recover."""
    for step, start_consumers in enumerate((run.rebalance, run.start_new_groups, None)):
        if step:
            time.sleep(BETWEEN_STEPS_S)
        run.both_sides.wait()

        if start_consumers:
            start_consumers()
        yield step


def elect_preferred(run: Run) -> None:
    """Each leader and coordinator moves three times, and ends where it began."""
    for _ in three_steps(run):
        run.cluster.reassign({key: rotate(replicas, 1) for key, replicas in run.cluster.placement.items()})
        run.cluster.settle()


def reassign(run: Run) -> None:
    """Each partition loses its leader's replica, then moves the new leader's, and then gets its third replica back."""
    before = {key: one for key, one in run.cluster.placement.items() if key[0] not in (OFFSETS, TRANSACTIONS)}
    for step in three_steps(run):
        kept = [(1, 2), (2, 0), (2, 0, 1)][step]
        run.cluster.reassign({key: [replicas[index] for index in kept] for key, replicas in before.items()})
        run.cluster.settle(elect=False)


def restart_all(run: Run) -> None:
    def restart(node: int) -> None:
        run.cluster.nodes[node].stop()
        run.cluster.start([node])
        run.cluster.settle(elect=False)

    for node in run.controllers:
        if node not in run.brokers:
            restart(node)

    for step in three_steps(run):
        restart(run.brokers[step])


ROWS: dict[str, Callable[[Run], None]] = {
    **{
        f"pause_{seconds}s_{name}": partial(pause, seconds, count)
        for seconds in (2, 6)
        for count, name in enumerate(("one", "two", "all"), 1)
    },
    "cpu_limit": lambda run: endure(run, DEGRADED_S, limited_cpu(run.cluster.nodes[run.brokers[0]], CPU_LIMIT)),
    "packet_loss": lambda run: endure(run, DEGRADED_S, lost_packets(0.05)),
    "slow_links": lambda run: endure(run, DEGRADED_S, delayed_packets(0.1)),
    "stopped_controller": lambda run: endure(run, OUTAGE_S, stopped(run, run.controllers[-1:])),
    "lost_quorum": lose_quorum,
    "preferred_elections": elect_preferred,
    "reassignment": reassign,
    "rolling_restart": restart_all,
}
