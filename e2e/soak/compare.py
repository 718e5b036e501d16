"""What each destination must have, by docs/reference/guarantees.md. Each check names its first wrong row."""

from collections import Counter
from collections.abc import Iterable
from datetime import UTC, datetime

from applications import ABORTED

Row = dict[str, object]
# The columns that the application and the sinks add to those of the database.
ADDED = ("entry", "from_", "order_key", "_kafka_")


def values_of(row: Row) -> Row:
    """Leaves nulls out, because a record from before a new column lacks its field."""
    values = {name: value for name, value in row.items() if value is not None and not name.startswith(ADDED)}
    if isinstance(placed := values.get("placed"), datetime):
        values["placed"] = placed if placed.tzinfo else placed.replace(tzinfo=UTC)
    return values


def origin_of(row: Row) -> tuple[object, object]:
    return row["from_partition"], row["from_offset"]


def check_values(name: str, rows: list[Row], database: dict[int, Row]) -> None:
    for row in rows:
        wanted = database.get(row["id"])
        assert wanted and values_of(row) == values_of(wanted), f"{name} has {row}, and the database {wanted}"
        assert not str(row.get("entry")).startswith(ABORTED), f"{name} has the aborted record {row}"


def check_all(name: str, found: Iterable, wanted: Iterable) -> None:
    missing = set(wanted) - set(found)
    assert not missing, f"{name} lacks {len(missing)}, the first is {min(missing)}"


def check_once(name: str, found: Iterable) -> None:
    for key, count in Counter(found).items():
        assert count == 1, f"{name} has {key} {count} times"


def check_orders(orders: list[Row], database: dict[int, Row], repeats_max: int) -> None:
    name = "the topic orders"
    check_values(name, orders, database)
    check_all(f"{name}, of the ids,", (row["id"] for row in orders), database)

    repeats = len(orders) - len(database)
    assert repeats <= repeats_max, f"{name} repeats {repeats} rows, and the events allow {repeats_max}"


def check_ledger(ledger: list[Row], orders: list[Row], database: dict[int, Row]) -> None:
    """The application has booked each record exactly once."""
    name = "the topic ledger"
    check_values(name, ledger, database)
    check_once(f"{name}, of the records of orders,", map(origin_of, ledger))
    check_all(f"{name}, of the records of orders,", map(origin_of, ledger), map(origin_of, orders))

    ids = {origin_of(row): row["id"] for row in orders}
    for row in ledger:
        assert ids.get(origin_of(row)) == row["id"], f"{name} has {row}, which is not that record of orders"


def check_entries(name: str, rows: list[Row], ledger: list[Row], database: dict[int, Row], restored: bool) -> None:
    """After a restore, a destination keeps the entries that the cluster has lost."""
    entries = [row["entry"] for row in rows]
    wanted = [row["entry"] for row in ledger]
    check_values(name, rows, database)
    check_all(f"{name}, of the ledger's entries,", entries, wanted)
    if not restored:
        check_all(f"the ledger, of the entries of {name},", wanted, entries)


def open_ids(orders: list[Row]) -> set[int]:
    """An order and its cancellation are in one partition. An order that the source repeats is open again."""
    ids = set()
    for row in orders:
        ids.add(row["id"])
        ids.discard(row["cancels"])
    return ids


def check_open(name: str, rows: list[Row], orders: list[Row], database: dict[int, Row]) -> None:
    ids = [row["id"] for row in rows]
    wanted = open_ids(orders)
    check_values(name, rows, database)
    check_once(f"{name}, of the ids,", ids)
    check_all(f"{name}, of the open orders,", ids, wanted)

    cancelled = set(ids) - wanted
    assert not cancelled, f"{name} has {len(cancelled)} cancelled orders, the first is {min(cancelled)}"
