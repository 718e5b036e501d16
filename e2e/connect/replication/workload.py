"""Seeded DML and DDL on one table of MySQL or PostgreSQL."""

import random

# Each type has its values as SQL, and the types that are wider. TS is a timestamp without a zone.
TYPES = {
    "smallint": (["7", "-32768"], ["int", "bigint", "decimal(10,2)"]),
    "int": (["5", "2147483647"], ["bigint", "decimal(14,4)", "double precision", "varchar(40)"]),
    "bigint": (["-3", "9007199254740993"], ["decimal(30,6)", "varchar(40)"]),
    "decimal(10,2)": (["1.25", "-99999999.99"], ["decimal(14,4)", "decimal(65,30)"]),
    "decimal(14,4)": (["0.0049", "1.2345"], ["decimal(30,6)"]),
    "decimal(30,6)": (["0.000001", "12345678901234567890.5"], ["decimal(65,30)"]),
    "decimal(65,30)": (["123456789.5", "0.123456789012345678901234567891"], []),
    "float4": (["0.1", "-2.5"], ["double precision"]),
    "double precision": (["0.4", "1234567.891"], []),
    "varchar(40)": (["'A-17'", "'grün'", "''"], ["varchar(300)"]),
    "varchar(300)": ([f"'{'long ' * 50}.'", "'b'"], []),
    "date": (["'2024-02-29'", "'9999-12-31'"], ["TS(3)", "varchar(40)"]),
    "TS(3)": (["'2024-02-29 12:34:56.789'", "'1969-12-31 23:59:59.001'"], ["TS(6)"]),
    "TS(6)": (["'2024-02-29 12:34:56.789012'"], []),
}


class Workload:
    """A `hard` one also makes changes that no sink can follow. Each change of a row gives it a higher `revision`."""

    types = tuple(TYPES)

    def __init__(self, database, source, seed, hard, partitions):
        self.database = database
        self.source = source
        self.hard = hard
        self.partitions = partitions
        self.table = f"t{seed}"
        self.random = random.Random(seed)
        self.is_postgres = "postgres" in database.url

        self.columns = {f"c{n}": kind for n, kind in enumerate(["int", "decimal(10,2)", "date", "float4", "smallint"])}
        self.required = {"c0", "c4"}
        self.dropped = []
        self.ids = []
        self.truncated = []
        # For each column, the revision up to which DDL has changed its values without a record.
        self.rewritten = {}
        self.counter = 10
        self.statements = []

        columns = ", ".join(self.define(name) for name in self.columns)
        self.run(f"create table {self.table} (id int primary key, shop int not null, revision int not null, {columns})")
        for _ in range(10):
            self.insert()

    def run(self, sql):
        self.statements.append(sql)
        self.database.query(sql)

    def alter(self, change):
        self.run(f"alter table {self.table} {change}")

    def next_number(self):
        self.counter += 1
        return self.counter

    def sql_type(self, name):
        # If the binlog declares a column as FLOAT4, Debezium loses its values (MariaDB) or fails on its default.
        if not self.is_postgres and self.columns[name] == "float4":
            return "float"
        return self.columns[name].replace("TS", "timestamp" if self.is_postgres else "datetime")

    def define(self, name):
        return f"{name} {self.sql_type(name)}{' not null' * (name in self.required)}"

    def value(self, name):
        return self.random.choice(TYPES[self.columns[name]][0] * 2 + ["null"] * (name not in self.required))

    def names(self):
        return ["id", "shop", "revision", *self.columns]

    def rows(self):
        names = self.names()
        found = self.database.query(f"select {', '.join(names)} from {self.table}")
        return [dict(zip(names, row, strict=True)) for row in found]

    def published_rows(self):
        """Leaves out the values that DDL has written, which only a resync brings to a copy."""
        return [
            {name: value for name, value in row.items() if row["revision"] > self.rewritten.get(name, -1)}
            for row in self.rows()
        ]

    def step(self):
        """A sink learns of DDL only from the next row."""
        changes = [self.add, self.add, self.drop, self.widen, self.widen, self.widen]
        if self.hard:
            changes += [self.rename, self.narrow, self.add_computed, self.extend_key]
        self.random.choice(changes)()

        self.insert()
        for _ in range(self.random.randrange(4)):
            self.random.choice([self.update, self.delete] if self.source.reads_log else [self.update])()

    def insert(self):
        key = self.next_number()
        self.ids.append(key)
        names = ", ".join(self.columns)
        values = ", ".join(self.value(name) for name in self.columns)
        self.run(f"insert into {self.table} (id, shop, revision, {names}) values ({key}, 1, {key}, {values})")

    def update(self):
        name = self.random.choice(list(self.columns))
        change = f"{name} = {self.value(name)}, revision = {self.next_number()}"
        self.run(f"update {self.table} set {change} where id = {self.random.choice(self.ids)}")

    def delete(self):
        if len(self.ids) > 5:
            self.run(f"delete from {self.table} where id = {self.ids.pop(self.random.randrange(len(self.ids)))}")

    def truncate(self):
        self.run(f"truncate {self.table}")
        self.truncated += self.ids
        self.ids = []
        for _ in range(10):
            self.insert()

    def send_all_rows(self):
        for key in self.ids:
            self.run(f"update {self.table} set revision = {self.next_number()} where id = {key}")

    def add(self):
        """Change events show that a column of the same name is another one only if they are read in order."""
        may_return = self.dropped and (self.partitions == 1 or not self.source.reads_log)
        name = self.dropped.pop() if may_return else f"c{self.next_number()}"
        self.columns[name] = self.random.choice(self.types)

        has_default = self.random.random() < 0.6
        if has_default and self.random.random() < 0.5:
            self.required.add(name)
        self.alter(f"add {self.define(name)}" + f" default {TYPES[self.columns[name]][0][0]}" * has_default)
        if (has_default or may_return) and not self.source.reads_log:
            self.rewritten[name] = self.counter

    def drop(self):
        if len(self.columns) > 3:
            name = self.random.choice(list(self.columns))
            del self.columns[name]
            self.required.discard(name)
            self.rewritten.pop(name, None)
            self.dropped.append(name)
            self.alter(f"drop {name}")

    def widen(self):
        self.retype([(name, wider) for name, kind in self.columns.items() for wider in TYPES[kind][1]])

    def narrow(self):
        narrower = {"decimal(10,2)": "bigint", "decimal(14,4)": "bigint", "TS(6)": "TS(3)"}
        if name := self.retype([(name, narrower[kind]) for name, kind in self.columns.items() if kind in narrower]):
            self.rewritten[name] = self.counter

    def retype(self, choices):
        """Returns the column that it has changed."""
        if choices := [(name, kind) for name, kind in choices if kind in self.types]:
            name, kind = self.random.choice(choices)
            self.columns[name] = kind
            self.alter(
                f"alter {name} type {self.sql_type(name)}" if self.is_postgres else f"modify {self.define(name)}"
            )
            return name
        return None

    def rename(self):
        former = self.random.choice(list(self.columns))
        name = f"c{self.next_number()}"
        self.columns[name] = self.columns.pop(former)
        if former in self.required:
            self.required.add(name)
        self.alter(f"rename column {former} to {name}")

        if former in self.rewritten:
            self.rewritten[name] = self.rewritten.pop(former)
        # A poll of MySQL cannot tell a renamed column from a new one.
        if not self.is_postgres and not self.source.reads_log:
            self.rewritten[name] = self.counter

    def add_computed(self):
        name = f"c{self.next_number()}"
        self.columns[name] = "TS(3)"
        self.alter(f"add {self.define(name)} default current_timestamp(3)")
        self.rewritten[name] = self.counter

    def extend_key(self):
        former = f"constraint {self.table}_pkey" if self.is_postgres else "primary key"
        self.alter(f"drop {former}, add primary key (id, shop)")
