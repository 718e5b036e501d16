"""Runs a shop through the events of a seed, and compares all destinations with its database: `cargo xtask soak`."""

import argparse
import os
import shutil
import subprocess
import sys
import tempfile
import time
import traceback
from concurrent.futures import Future, ThreadPoolExecutor, as_completed, wait
from pathlib import Path

import destinations
import schedule
from events import KINDS, SWITCH_OVER, UPGRADE, Kind, jump_clock, restore_cluster
from harness import fixtures
from harness.processes import PROGRAMS
from running_shop import Shop
from schedule import Event
from watch import Happening, Watch

LOOK_S = 1


class Run:
    def __init__(self, shop: Shop):
        self.shop = shop
        self.began = time.monotonic()
        self.watch = Watch(shop, self.log)
        # Its threads stay until the end. A process ends with the thread that has started it.
        self.pool = ThreadPoolExecutor(4)

    def log(self, text: str) -> None:
        print(f"{time.strftime('%T', time.gmtime())} {time.monotonic() - self.began:4.0f} s  {text}", flush=True)

    def happen(self, event: Event) -> None:
        time.sleep(event.delay_s)
        happening = Happening(event.kind)
        self.watch.happenings.append(happening)
        self.log(str(event))

        event.kind.run(self.shop, event.turn)
        happening.ended_at = time.monotonic()

    def play(self, rounds: list[list[Event]]) -> None:
        for events in rounds:
            time.sleep(schedule.CALM_S)
            for happened in as_completed([self.pool.submit(self.happen, event) for event in events]):
                happened.result()

            self.shop.brokers.wait_until_whole()
            for process in [*self.shop.brokers.nodes, *self.shop.workers]:
                assert process.is_running(), f"a program has ended by itself: {process.log}"

    def watch_until_end(self, player: Future) -> None:
        while not wait([player], LOOK_S).done:
            self.watch.look()
        player.result()

    def soak(self, rounds: list[list[Event]]) -> None:
        self.shop.open()
        self.shop.supervise()
        self.watch.wait_for_data()

        watcher = self.pool.submit(self.watch_until_end, self.pool.submit(self.play, rounds))
        while not wait([watcher], 0.2).done:
            self.shop.supervise()
        watcher.result()

        self.shop.orders.stop()
        repeats_max = sum(event.kind.repeats for events in rounds for event in events)
        destinations.check(self.shop, repeats_max, self.log)
        self.watch.check_growth()


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, required=True)
    parser.add_argument("--minutes", type=float, required=True)
    parser.add_argument("--event", action="append", choices=[kind.name for kind in KINDS], help="only this kind")
    parser.add_argument("--upgrade-from", type=Path, help="begin with the programs of this folder, and upgrade them")
    parser.add_argument("--promoted", action="store_true", help="begin with a switchover to a standby")
    return parser.parse_args()


def select_kinds(options: argparse.Namespace) -> list[Kind]:
    kinds = [kind for kind in KINDS if not options.event or kind.name in options.event]
    if options.promoted and not options.event:
        kinds = [kind for kind in kinds if kind.run is not restore_cluster]  # it would replace the promoted cluster

    brokers = [programs / "klamm-broker" for programs in (options.upgrade_from or PROGRAMS, PROGRAMS)]
    if all(b"libc.so" in subprocess.run(["ldd", broker], capture_output=True).stdout for broker in brokers):
        return kinds

    reason = "jump_clock needs --debug, because libfaketime cannot change the clock of a static binary"
    if jump_clock.__name__ in (options.event or []):
        sys.exit(reason)

    print(f"left out: {reason}")
    return [kind for kind in kinds if kind.run is not jump_clock]


def main() -> None:
    options = parse()
    kinds = select_kinds(options)
    openings = [kind for kind, wanted in [(UPGRADE, options.upgrade_from), (SWITCH_OVER, options.promoted)] if wanted]
    rounds = schedule.plan(options.seed, 60 * options.minutes, kinds, openings)
    folder = Path(tempfile.mkdtemp(prefix=f"klamm-soak-{options.seed}-"))

    shop = Shop(folder, options.upgrade_from or PROGRAMS, options.seed)
    run = Run(shop)
    try:
        run.soak(rounds)
    except Exception:
        shop.write_evidence()
        fixtures.kill_own()
        shop.brokers.keep_disks()
        traceback.print_exc(file=sys.stdout)
        print(f"FAILED seed {options.seed} of {options.minutes:g} minutes; its events are above, its logs in {folder}")
        print("0 passed, 1 failed", flush=True)
        os._exit(1)  # an event may still be waiting

    fixtures.kill_own()
    subprocess.run(["umount", *folder.glob("cluster-*/node-*/data")], check=True)
    shutil.rmtree(folder)
    print("1 passed, 0 failed")


if __name__ == "__main__":
    main()
