"""The statements and the sets of settings with which the native sources are compared with Debezium."""

import os
import random
import re
from pathlib import Path

from cdc import mysql_types, postgres_types
from cdc.connectors import KEEP_NULL, qualified
from cdc.databases import GTIDS

SEED = int(os.environ.get("KLAMM_REPLICATION_SEED", "1"))
SERVER_OPTIONS = {
    "postgres": ["--timezone=Europe/Berlin"],
    "mysql": ["--default-time-zone=+05:30", *GTIDS],
    "mariadb": ["--default-time-zone=+05:30", "--character-set-server=utf8mb4"],
}
TYPES = {
    "postgres": postgres_types.TABLES,
    "mysql": mysql_types.TABLES | mysql_types.ONLY_MYSQL,
    "mariadb": mysql_types.TABLES | mysql_types.ONLY_MARIADB,
}
WITH_DEFAULTS = ["numbers", "texts", "times", "zeros"]
USUAL_TYPES = ["numbers.*", "texts.*", "times.*", "others", "arrays", "typed_key"]
BASIC = ["people", "pairs", "keyless", "uniques"]


def setting_sets(database):
    """Returns the tables and settings of each connector. Rare values have their own, so a failure hides little."""
    people = qualified(database, "people")
    strings = {"decimal.handling.mode": "string", "binary.handling.mode": "hex", "time.precision.mode": "connect"}
    doubles = {"decimal.handling.mode": "double", "binary.handling.mode": "base64"}
    masks = {
        "column.exclude.list": f"{people}.note",
        "column.truncate.to.4.chars": f"{people}.name",
        "column.mask.with.6.chars": f"{people}.card",
        "column.mask.hash.SHA-256.with.salt.pepper": f"{people}.email",
        "column.mask.hash.v2.SHA-256.with.salt.pepper": f"{qualified(database, 'keyless')}.b",
        "tombstones.on.delete": False,
    }
    filters = {
        "column.include.list": r".*\.(id|name|a|pairs\.b)",
        "message.key.columns": f"{qualified(database, 'keyless')}:a",
        "skipped.operations": "d",
    }

    sets = {
        "basic": (BASIC, {}),
        "types": (USUAL_TYPES, KEEP_NULL | {"value.converter.replace.null.with.default": True}),
        "late": (["late_.*"], KEEP_NULL),
        "more": (["more_.*"], {}),
        "ddl": (["ddl_.*"], {}),
        "masks": (BASIC, masks),
        "filters": (BASIC, filters),
        "transactions": (BASIC, {"provide.transaction.metadata": True, "skipped.operations": "none"}),
        "names": (["more_Odd-name"], {"schema.name.adjustment.mode": "avro", "field.name.adjustment.mode": "avro"}),
    }
    for table in TYPES[database.kind]:
        if not re.fullmatch("|".join(USUAL_TYPES), table):
            sets[table] = ([f"{table}.*"], KEEP_NULL)

    if database.kind == "postgres":
        strings |= {"interval.handling.mode": "string", "hstore.handling.mode": "map"}
        doubles |= {"time.precision.mode": "adaptive_time_microseconds"}
        sets["opaque"] = (["unknowns"], {"include.unknown.datatypes": True})
    else:
        strings |= {"bigint.unsigned.handling.mode": "precise"}
        only_captured = {"schema.history.internal.store.only.captured.tables.ddl": True}
        sets["schemas"] = (["ddl_(columns|late|moved)"], {"include.schema.changes": True} | only_captured)

    return sets | {"strings": (USUAL_TYPES, strings | KEEP_NULL), "doubles": (USUAL_TYPES, doubles | KEEP_NULL)}


def column(kind):
    return "c_" + re.sub(r"[^a-z0-9]+", "_", kind.replace("[]", "_array")).strip("_")


def create(table, types, constraint="null"):
    columns = (f"{column(kind)} {kind} {constraint.format(values[0])}" for kind, values in types.items())
    return f"create table {table} (id int primary key, {', '.join(columns)})"


def insert_all_values(table, types, first_id):
    count = max(map(len, types.values()))
    rows = [[values[n % len(values)] for values in types.values()] for n in range(count)]
    rows.append(["null"] * len(types))

    tuples = (f"({key}, {', '.join(row)})" for key, row in enumerate(rows, first_id))
    return f"insert into {table} values {', '.join(tuples)}"


class Scenario:
    """Has the statements before the snapshot and after it. Row N of the snapshot has the values of row 100 + N."""

    def __init__(self, kind):
        self.is_postgres = kind == "postgres"
        self.random = random.Random(SEED)
        self.setup = []
        self.changes = []

        self.add_script("common")
        self.add_script("postgres" if self.is_postgres else "mysql")
        for table, types in TYPES[kind].items():
            self.add_values(table, types)
            if table in WITH_DEFAULTS:
                self.add_defaults(table, types)

        usual = TYPES[kind]["numbers"] | TYPES[kind]["texts"] | TYPES[kind]["times"]
        self.add_key({name: usual[name] for name in (postgres_types if self.is_postgres else mysql_types).KEYS})

        # The binlog has DDL as the user wrote it, while a snapshot sees it as the server prints it.
        self.changes.append(create("late_types", usual, "null default {}"))
        self.changes.append(insert_all_values("late_types", usual, 1))

    def add_script(self, name):
        parts = Path(__file__).with_name(f"{name}.sql").read_text().split("\n-- stream\n")
        for statements, part in zip((self.setup, self.changes), parts, strict=True):
            statements.extend(line for line in part.splitlines() if not line.startswith("--"))

    def add_values(self, table, types):
        self.setup += [create(table, types), insert_all_values(table, types, 1)]
        if self.is_postgres:
            self.setup.append(f"alter table {table} replica identity full")

        self.changes.append(insert_all_values(table, types, 101))
        for _ in range(3):
            changes = (f"{column(kind)} = {self.random.choice([*values, 'null'])}" for kind, values in types.items())
            self.changes.append(f"update {table} set {', '.join(changes)} where id = {self.random.randint(1, 2)}")
        self.changes.append(f"delete from {table} where id = 101")

    def add_defaults(self, table, types):
        for suffix, constraint in {"optional": "null default {}", "required": "not null default {}"}.items():
            name = f"{table}_{suffix}"
            self.setup += [create(name, types, constraint), f"insert into {name} (id) values (1)"]
            self.changes += [f"insert into {name} (id) values (101)", f"delete from {name} where id = 1"]
        self.changes.append(f"insert into {table}_optional values (200{', null' * len(types)})")

        # A deletion in PostgreSQL has only the key, but its schema demands the other columns too.
        first_values = ", ".join(values[0] for values in types.values())
        self.setup.append(create(f"{table}_bare", types, "not null"))
        self.changes += [f"insert into {table}_bare values (200, {first_values})", f"delete from {table}_bare"]

    def add_key(self, types):
        def insert(key, index):
            row = (values[index % len(values)] for values in types.values())
            return f"insert into typed_key values ({key}, {', '.join(row)})"

        columns = ", ".join(f"{column(kind)} {kind}" for kind in types)
        names = ", ".join(map(column, types))
        self.setup.append(f"create table typed_key (id int, {columns}, primary key (id, {names}))")
        self.setup += [insert(1 + index, index) for index in range(4)]
        self.changes += [insert(101 + index, index) for index in range(4)]
        self.changes += ["update typed_key set id = 200 where id = 1", "delete from typed_key where id = 2"]
