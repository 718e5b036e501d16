"""The copies of a table, and their comparison with the original."""

import datetime
import struct
from collections import Counter
from decimal import Decimal

import table_readers
from harness import eventually
from test_jdbc import rows, sink


class Replica:
    def __init__(self, connector):
        self.connector = connector
        self.name = connector["name"]

    def read(self):
        raise NotImplementedError

    def complaint(self, worker):
        """Returns what the health checks of its running tasks report."""
        tasks = eventually(f"{self.name} has a task", lambda: worker.tasks(self.name))
        if any(task["state"] == "FAILED" for task in tasks):
            raise RuntimeError(f"{self.name}: {tasks}")

        assert all(task["state"] == "RUNNING" for task in tasks)
        losses = [task.get("losses") or {} for task in tasks]
        return " ".join(str(one) for own in losses for kind in ("misfits", "notices") for one in own.get(kind, []))

    def differences(self, expected, truncated=()):
        """Returns an example for each column that differs. `TRUNCATE` stands for surplus rows from `truncated`."""
        found = self.read()
        assert all(row["id"] is not None for row in found), "a stale row has lost its id to a new key"

        found = sorted(found, key=lambda row: row["id"])
        kept = [row["id"] for row in found if row["id"] in truncated]
        surplus = {"TRUNCATE": kept[0]} if kept else {}
        found = [row for row in found if row["id"] not in truncated]
        expected = sorted(expected, key=lambda row: row["id"])
        assert [row["id"] for row in found] == [row["id"] for row in expected], describe_ids(found, expected)

        return surplus | {
            name: (original["id"], value, copy.get(name))
            for original, copy in zip(expected, found, strict=True)
            for name, value in original.items()
            if not is_equal(value, copy.get(name))
        }

    def wait_until_equal(self, worker, expected, truncated=()):
        """The copy may still have the rows with the ids in `truncated`."""

        def is_reached():
            complaint = self.complaint(worker)
            differences = self.differences(expected, truncated)
            differences.pop("TRUNCATE", None)
            assert not differences, f"{differences} {complaint}"
            return True

        eventually(f"{self.name} equals its source", is_reached, pause=0.5)

    def configure(self, worker, settings):
        self.connector |= settings
        assert worker.call("PUT", f"/connectors/{self.name}/config", self.connector)[0] < 300

    def dismiss_notice(self, worker):
        def is_quiet():
            complaint = self.complaint(worker)
            if complaint:
                worker.call("POST", f"/connectors/{self.name}/accept", {})
            assert not complaint, complaint
            return True

        eventually(f"{self.name} is healthy", is_quiet)


class DatabaseCopy(Replica):
    def __init__(self, database, topic, settings):
        self.database = database
        name = f"{database.url.split(':')[1]}_{topic.split('.')[-1]}"
        own = {"insert_mode": "upsert", "pk_mode": "record_key", "auto_evolve": True}
        super().__init__(sink(database, name, topics=topic, table_name_format=name, **own) | settings)

    def read(self):
        columns = rows(
            self.database, f"select column_name from information_schema.columns where table_name = '{self.name}'"
        )
        names = [name for (name,) in columns]
        found = rows(self.database, f"select {', '.join(names)} from {self.name}")
        return [dict(zip(names, row, strict=True)) for row in found]


class LakeTable(Replica):
    def __init__(self, folder, topic, format, **settings):
        self.location = folder / format / "tables" / topic
        self.reader = table_readers.READERS[format][-1]
        connector = table_readers.sink(topic, str(folder / format), format, **settings)
        super().__init__({name: value for name, value in connector.items() if value is not None})

    def read(self):
        try:
            return self.reader(str(self.location))
        except Exception as error:
            raise AssertionError(error) from error


def describe_ids(found, expected):
    found, expected = (Counter(row["id"] for row in one) for one in (found, expected))
    return f"extra ids: {list(found - expected)}, missing ids: {list(expected - found)}"


def is_equal(original, copy):
    """A copy may have a wider type."""
    if original is None or copy is None:
        return original is copy
    if isinstance(copy, datetime.datetime):
        return original == copy.replace(tzinfo=None)
    if isinstance(original, Decimal):
        return original == Decimal(copy)
    if isinstance(original, datetime.time):
        return original == datetime.time.fromisoformat(str(copy))
    if isinstance(original, float):
        # The drivers read a float4 as its shortest digits.
        return float(copy) in (original, struct.unpack("f", struct.pack("f", original))[0])
    return original == copy
