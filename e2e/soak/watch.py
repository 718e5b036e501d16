"""Watches the running shop: data that stands still needs a cause that `klamm doctor` names, and nothing may grow."""

import os
import time
from collections import defaultdict
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

from events import Kind
from harness import Process, eventually
from harness.servers import list_objects
from running_shop import BUCKET, Shop

# A task reports a silent server after 30 s.
STILL_S = 35
# The doctor is asked a second time after this, because the fault may just have ended.
SECOND_LOOK_S = 15
# A figure may exceed its earlier peak by half of it, and by this much.
ALLOWANCES = {"MiB": 32, "open files": 60, "objects": 60}


@dataclass
class Place:
    """A figure that changes while data reaches one place."""

    measure: Callable[[], object]
    value: object = None
    changed_at: float = 0
    unexplained_at: float | None = None


@dataclass
class Happening:
    kind: Kind
    ended_at: float | None = None


class Watch:
    def __init__(self, shop: Shop, log: Callable[[str], None]):
        self.shop = shop
        self.log = log
        self.happenings: list[Happening] = []
        self.samples: dict[tuple[str, str], list[float]] = defaultdict(list)
        self.places = {
            "the share group": Place(lambda: shop.shipped.stat().st_size),
            "the JDBC sink": Place(lambda: shop.warehouse.query("select max(id) from open_orders")),
            "the bucket sink": Place(lambda: len(self.archived)),
            "the Iceberg table": Place(lambda: max(self.objects("lake/tables/ledger/").values())),
            "the Delta table": Place(lambda: max(self.objects("lake/tables/open/").values())),
        }
        self.archived: dict[str, object] = {}
        self.client = shop.store.client(timeout_s=1)

    def objects(self, prefix: str, field: str = "LastModified") -> dict[str, object]:
        return {found["Key"]: found[field] for found in list_objects(self.client, BUCKET, prefix)}

    def wait_for_data(self) -> None:
        def has_data(place: Place) -> object:
            self.check_archive()
            return attempt(place.measure)

        for name, place in self.places.items():
            eventually(f"{name} has data", partial(has_data, place))
        self.reset()

    def reset(self) -> None:
        for place in self.places.values():
            place.changed_at = time.monotonic()
            place.unexplained_at = None

    def look(self) -> None:
        if any(one.kind.closes and one.ended_at is None for one in self.happenings):
            return self.reset()

        self.check_archive()
        for name, place in self.places.items():
            value = attempt(place.measure)
            if value is not None and value != place.value:
                place.value = value
                place.changed_at = time.monotonic()
                place.unexplained_at = None
            elif time.monotonic() - place.changed_at > STILL_S:
                self.ask_doctor(name, place)

        self.sample()

    def check_archive(self) -> None:
        """An object that is written again may have another marker of Avro, but not other records."""
        sizes = attempt(self.objects, "archive/", "Size")
        if sizes is None:
            return

        for key, size in self.archived.items():
            assert sizes.get(key) == size, f"the bucket sink's {key} had {size} bytes, and now has {sizes.get(key)}"
        self.archived = {key: size for key, size in sizes.items() if key.endswith(".avro")}

    def ask_doctor(self, name: str, place: Place) -> None:
        now = time.monotonic()
        if place.unexplained_at and now - place.unexplained_at < SECOND_LOOK_S:
            return

        causes = [one.kind for one in self.happenings if (one.ended_at or now) > place.changed_at]
        findings = self.shop.brokers.findings([worker.url for worker in self.shop.workers])
        named = {finding["rule"] for finding in findings} & {rule for kind in causes for rule in kind.rules}
        if named:
            self.log(f"{name} stands still, and the doctor finds {', '.join(sorted(named))}")
            place.changed_at = time.monotonic()
            place.unexplained_at = None
            return

        assert place.unexplained_at is None, (
            f"{name} has had no data for {now - place.changed_at:.0f} s, beside {[kind.name for kind in causes]}. "
            f"The doctor names none of these: {findings}"
        )
        place.unexplained_at = now

    def sample(self) -> None:
        for name, processes in (("a broker", self.shop.brokers.nodes), ("a worker", self.shop.workers)):
            for unit, measure in (("MiB", Process.resident_mib), ("open files", open_files)):
                values = [attempt(measure, process) for process in processes if process.is_running()]
                self.samples[name, unit].append(max(filter(None, values), default=0))

        history = attempt(self.objects, f"cluster-{self.shop.restores}/cluster/history/")
        self.samples["the history", "objects"].append(len(history or ()))

    def check_growth(self) -> None:
        """The least value of the last quarter counts, so that the peak of a fault is no growth."""
        self.sample()  # a fault may have hidden a figure for the whole last quarter

        for (name, unit), values in self.samples.items():
            earlier = max(values[: len(values) // 2])
            last = min(filter(None, values[len(values) * 3 // 4 :]), default=0)
            self.log(f"{name}: at most {earlier:.0f} {unit} in the first half, at least {last:.0f} in the last quarter")

            assert last > 0, f"the {unit} of {name} cannot be measured"
            assert last <= 1.5 * earlier + ALLOWANCES[unit], f"{name} grows from {earlier:.0f} to {last:.0f} {unit}"


def open_files(process: Process) -> int:
    return len(os.listdir(f"/proc/{process.child.pid}/fd"))


def attempt(measure: Callable, *arguments: object) -> object:
    """Returns None for a server that is down, or a table that does not exist yet."""
    try:
        return measure(*arguments)
    except Exception:
        return None
