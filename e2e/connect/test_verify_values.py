"""Verify finds each wrong value, and none in an equal copy."""

import itertools
import random
import re
from contextlib import closing

import pytest
import table_readers
from cdc.connectors import KLAMM_UP, connector, failure, qualified
from cdc.databases import KINDS, start_database
from cdc.scenario import SERVER_OPTIONS, TYPES, column, create, insert_all_values
from harness import Worker, eventually
from replication.copies import writing
from replication.neighbours import NEIGHBOURS
from replication.sources import Debezium
from test_jdbc import sink, wait_for_rows

pytestmark = [pytest.mark.long, pytest.mark.parametrize("kind", KINDS)]

ACCEPT = "klamm.accept.changed.values"
OTHER = {"postgres": "mariadb", "mysql": "postgres", "mariadb": "postgres"}
LAKES = ["Iceberg", "Delta"]
OWN_TYPES = [f"create extension {name}" for name in ("citext", "hstore", "ltree")]
OWN_TYPES += ["create type mood as enum ('sad', 'so so', 'glad')", "create type pair as (a int, b text)"]
OWN_TYPES += ["create domain price as numeric(8,2)", "create domain code as varchar(9)"]
ROUTER = {"transforms": "t,r", "transforms.r.type": "org.apache.kafka.connect.transforms.RegexRouter"}
ROUTER |= {"transforms.r.regex": r".*\.(.*)", "transforms.r.replacement": "$1"}


def start_server(folder, kind, options=()):
    """Its time zone is not UTC, and MySQL takes zero dates."""
    lenient = [] if kind == "postgres" else ["--sql-mode="]
    database = start_database(folder, kind, [*SERVER_OPTIONS[kind], *lenient, *options])
    for statement in OWN_TYPES * (kind == "postgres"):
        database.query(statement)
    return database


def registered(cluster, name, parts=("key", "value")):
    own = {"converter": f"{name}Converter", "converter.schema.registry.url": cluster.registry}
    return {f"{part}.{setting}": value for part in parts for setting, value in own.items()}


class Pipeline:
    def __init__(self, folder, cluster, kind):
        self.folder = folder
        self.cluster = cluster
        self.database = start_server(folder / "database", kind)
        self.connectors = []
        self.tables = []
        self.sources = []

    def topic(self, table):
        return f"db.{qualified(self.database, table)}"

    def add_table(self, table, definition, value):
        self.database.query(f"create table {table} (id int primary key, c {definition})")
        self.database.query(f"insert into {table} values (1, {value})")

    def add_source(self, tables, settings=None):
        name = f"source{len(self.sources)}"
        self.connectors.append(connector(self.database, tables, len(self.sources)) | {"name": name} | (settings or {}))
        self.sources.append(name)
        self.tables += tables
        for table in tables:
            self.cluster.create_topic(self.topic(table))

    def add_copy(self, name, target, tables, settings=None):
        """The copy of `t` is `NAME_t`."""
        own = {"topics": ",".join(map(self.topic, tables)), "table.name.format": name + "_${topic}"}
        own |= {"insert.mode": "upsert", "pk.mode": "record_key", "auto.evolve": True}
        self.connectors.append(sink(target, name) | own | Debezium.sink_settings | ROUTER | (settings or {}))

    def add_lake(self, name, format, tables, settings=None):
        lake = table_readers.sink("", self.folder / name, format, name=name, table_mode="changes")
        lake["topics.regex"] = "|".join(map(self.topic, tables))
        del lake["topics"]
        self.connectors.append(lake | {"table.commit.interval.ms": 1000} | (settings or {}))

    def add_all_copies(self):
        """The database of the other kind gets no copy of the table `refused`."""
        other = start_server(self.folder / "other", OTHER[self.database.kind])
        self.add_copy("same", self.database, self.tables)
        self.add_copy("other", other, [table for table in self.tables if table != "refused"])
        for format in LAKES:
            self.add_lake(format, format, self.tables, {"schema.registry.url": self.cluster.registry})

    def start(self, settings=KLAMM_UP):
        self.worker = Worker(self.folder / "worker", self.cluster, self.connectors, settings).start()
        for table in self.tables:
            eventually(f"{table} is sent", lambda table=table: self.is_sent(table) or self.check_tasks())

    def is_sent(self, table):
        return self.cluster.count(self.topic(table)) >= self.database.query(f"select count(*) from {table}")[0][0]

    def check_tasks(self):
        if errors := {one["name"]: error for one in self.connectors if (error := failure(self.worker, one["name"]))}:
            raise RuntimeError("\n".join(f"{name}: {error}" for name, error in errors.items()))

    def change_silently(self, statements):
        if self.database.kind == "postgres":
            numbers = range(len(self.sources))
            publish = "; ".join(f"alter publication publication{n} set (publish = '{{0}}')" for n in numbers)
            statements = ["; ".join([publish.format(""), *statements, publish.format("insert,update,delete,truncate")])]
        else:
            statements = ["set sql_log_bin = 0", *statements]

        with closing(self.database.connect()) as session:
            for statement in statements:
                session.cursor().execute(statement)

    def verify(self):
        """Returns the differences by sink and table, or the reasons for which there is no result."""
        for name in self.sources:
            status, answer = self.worker.call("POST", f"/connectors/{name}/verify", {})
            assert status == 202, answer

        def have_ended():
            self.check_tasks()
            answers = (self.worker.call("GET", f"/connectors/{name}/verify")[1] for name in self.sources)
            reports = [report for answer in answers for report in answer["tables"]]
            return all(report["state"] != "running" for report in reports) and reports

        def result(report):
            found = [(one["kind"], one["key"], *one["columns"]) for one in report["differences"]]
            return found or ([] if report["state"] == "equal" else [report["state"], *report["reasons"]])

        reports = eventually("the comparisons have ended", have_ended, 900, 3)
        return {(report["sink"], report["table"].split(".")[1]): result(report) for report in reports}


def expect(results, count, wanted):
    wrong = [f"{copy}: {found}" for copy, found in results.items() if found != wanted]
    assert not wrong, "\n".join(wrong)
    assert len(results) == count


CHANGED = [("changed", "id=1", "c")]
WARN = {"event.converting.failure.handling.mode": "warn"}
DEFAULTS = {"value.converter": "JsonConverter", "value.converter.schemas.enable": True}
JAVA_NULL = DEFAULTS | {"value.converter.replace.null.with.default": True}
PROTOBUF = {"value.converter.optional.for.nullables": False, ACCEPT: "null-as-zero"}
# The type, the value, and the settings of the source and of the sinks that make it a wrong one.
JAVA_COMMON = {
    "null_in_source": ("int default 7", "null", JAVA_NULL, DEFAULTS),
    "null_in_sink": ("int default 7", "null", DEFAULTS, JAVA_NULL),
    "null_in_protobuf": ("int", "null", PROTOBUF, PROTOBUF),
}
JAVA_POSTGRES = JAVA_COMMON | {
    "nan": ("numeric(8,2)", "'NaN'", WARN, {}),
    "nan_accepted": ("numeric(8,2)", "'NaN'", {}, {ACCEPT: "not-a-decimal"}),
    "matrix": ("int[]", "'{{1,2},{3,4}}'", WARN, {}),
    "matrix_accepted": ("int[]", "'{{1,2},{3,4}}'", {ACCEPT: "multidimensional-array"}, {}),
    "months": ("interval", "'1 month'", {"interval.handling.mode": "numeric"}, {}),
    "months_accepted": ("interval", "'1 month'", {}, {ACCEPT: "interval-months"}),
    "unknown_accepted": ("polygon", "'((0,0),(1,1))'", {}, {ACCEPT: "unknown-type"}),
    "without_headers": ("numeric(8,2)", "24.90", {"extended.headers.enabled": False}, {}),
}
JAVA_MYSQL = JAVA_COMMON | {
    "unsigned_long": ("bigint unsigned", "~0", {"bigint.unsigned.handling.mode": "long"}, {}),
    "unsigned_accepted": ("bigint unsigned", "~0", {}, {ACCEPT: "overflow"}),
    "zero_as_1970": ("datetime not null", "'0000-00-00'", {ACCEPT: "zero-date"}, {}),
    "zero_as_null": ("date", "'2024-05-00'", {}, {ACCEPT: "zero-date"}),
}


def test_a_value_that_a_setting_of_java_changes(tmp_path, cluster, kind):
    pipeline = Pipeline(tmp_path, cluster, kind)
    cases = JAVA_POSTGRES if kind == "postgres" else JAVA_MYSQL
    for table, (definition, value, of_source, of_sink) in cases.items():
        converter = registered(cluster, "Protobuf", ["value"]) if of_sink is PROTOBUF else {}
        pipeline.add_table(table, definition, value)
        pipeline.add_source([table], of_source | converter)
        pipeline.add_lake(f"lake_{table}", "Iceberg", [table], of_sink | converter)
        # A JDBC sink rejects JSON without types.
        if table != "without_headers":
            pipeline.add_copy(f"copy_{table}", pipeline.database, [table], of_sink | converter)

    # The table, its type and value, the type of a copy that the user has created, and the settings of its sink.
    moment = "timestamp" if kind == "postgres" else "datetime"
    for table, definition, value, own, settings in [
        ("rounded", "decimal(9,4)", "1.0049", "decimal(9,2)", {ACCEPT: "rounded"}),
        ("cut", f"{moment}(6)", "'2024-02-29 12:00:00.000001'", f"{moment}(3)", {ACCEPT: "rounded"}),
        ("defaulted", "int default 7", "null", "int", DEFAULTS | {"replace.null.with.default": True}),
    ]:
        pipeline.add_table(table, definition, value)
        pipeline.database.query(f"create table own_{table}_{table} (id int primary key, c {own})")
        pipeline.add_source([table], DEFAULTS if table == "defaulted" else {})
        pipeline.add_copy(f"own_{table}", pipeline.database, [table], settings | {"auto.evolve": False})

    pipeline.start()
    expect(pipeline.verify(), len(pipeline.connectors) - len(pipeline.sources), CHANGED)


# The type, the value that a copy used to get, and that of the source.
PLANTED_COMMON = [
    ("int default 7", "7", "null"),
    ("int", "0", "null"),
    ("int", "0", "500"),
    ("text", "null", "repeat('large', 2000)"),
    ("decimal(9,4)", "1.00", "1.0049"),
    ("decimal(9,2)", "2490", "24.90"),
    ("date", "null", "'0001-01-01'"),
    ("timestamp(6) null", "'2024-02-29 12:00:00.123'", "'2024-02-29 12:00:00.123456'"),
    ("timestamp(6) null", "'2024-02-29 14:00:00'", "'2024-02-29 12:00:00'"),
    ("json", """'{"a": 1}'""", """'{"a": 1, "b": 2}'"""),
]
PLANTED_POSTGRES = [
    ("numeric(8,2)", "null", "'NaN'"),
    ("int[]", "null", "'{{1,2},{3,4}}'"),
    ("interval", "'730.5 hours'", "'1 month'"),
    ("polygon", "null", "'((0,0),(1,1))'"),
    ("date", "null", "'infinity'"),
    ("timestamp", "null", "'-infinity'"),
]
PLANTED_MYSQL = [
    ("datetime", "'1970-01-01'", "'0000-00-00'"),
    ("date", "null", "'0000-00-00'"),
    ("bigint unsigned", "0", "~0"),
    ("enum('?', '😀') charset utf8mb4 collate utf8mb4_bin", "'?'", "'😀'"),
]


def test_a_value_that_a_copy_used_to_get(tmp_path, cluster, kind):
    pipeline = Pipeline(tmp_path, cluster, kind)
    cases = PLANTED_COMMON + (PLANTED_POSTGRES if kind == "postgres" else PLANTED_MYSQL)
    cases = {f"t{n}_{column(case[0])[2:12]}": case for n, case in enumerate(cases)}
    for table, (definition, wrong, _) in cases.items():
        pipeline.add_table(table, definition, wrong)

    pipeline.add_source(list(cases))
    pipeline.add_all_copies()
    pipeline.start()
    expect(pipeline.verify(), 4 * len(cases), [])

    pipeline.change_silently([f"update {table} set c = {right}" for table, (*_, right) in cases.items()])
    expect(pipeline.verify(), 4 * len(cases), CHANGED)


def test_a_column_that_has_vanished_and_a_row_that_was_aborted(tmp_path, cluster, kind):
    pipeline = Pipeline(tmp_path, cluster, kind)
    tables = {"empty": "int", "computed": "int generated always as (id + 1) stored"}
    for table, definition in tables.items():
        pipeline.add_table(table, definition, "default")
    pipeline.add_source(list(tables))
    pipeline.add_copy("copy", pipeline.database, list(tables))
    pipeline.start()
    expect(pipeline.verify(), 2, [])

    for table in tables:
        pipeline.database.query(f"alter table copy_{table} drop c")
        pipeline.database.query(f"insert into copy_{table} values (2)")
    expect(pipeline.verify(), 2, [*CHANGED, ("extra", "id=2")])


def split_tables(kind):
    """Moves the values at which a sink into the other kind of database stops to the table `refused`."""
    tables = {name: dict(types) for name, types in TYPES[kind].items()}
    if kind == "postgres":
        names = ["real", "double precision", "date", "timestamp", "timestamptz"]
        tables["refused"] = {name: tables["extremes"].pop(name) for name in names}
        tables["refused"]["date"] = tables["refused"]["date"] + tables["misfits"].pop("date")
        numbers = tables["refused"]["numeric"] = tables["numbers"]["numeric"]
        tables["numbers"]["numeric"] = [number for number in numbers if "e40" not in number]
    else:
        tables["refused"] = {name: tables["extremes"].pop(name) for name in ("time", "time(2)", "time(6)")}
        texts = tables["refused"]["varchar(20)"] = tables["texts"]["varchar(20)"]
        tables["texts"]["varchar(20)"] = [text.replace(r"\0", "") for text in texts]
    return tables


@pytest.mark.parametrize("converter", ["klamm-up", "Avro"])
def test_each_type_is_equal_under_load(tmp_path, cluster, kind, converter):
    """The rows from 1 come with the snapshot, and those from 101 with the log. Those from 201 keep changing."""
    pipeline = Pipeline(tmp_path, cluster, kind)
    tables = split_tables(kind)
    for table, types in tables.items():
        pipeline.database.query(create(table, types))
        pipeline.database.query(insert_all_values(table, types, 1))

    pipeline.add_source(list(tables))
    pipeline.add_all_copies()
    pipeline.start(KLAMM_UP if converter == "klamm-up" else registered(cluster, converter))
    for (table, types), first in itertools.product(tables.items(), (101, 201)):
        pipeline.database.query(insert_all_values(table, types, first))

    def changes(dice):
        while True:
            table, types = dice.choice(list(tables.items()))
            cells = (f"{column(name)} = {dice.choice([*values, 'null'])}" for name, values in types.items())
            yield f"update {table} set {', '.join(cells)} where id = {dice.randint(201, 202)}"

    with writing(pipeline.database, changes(random.Random(1)), 0.2):
        expect(pipeline.verify(), 4 * len(tables) - 1, [])


def log_statements(folder, kind):
    """Returns a server, and the file that has its statements."""
    if kind == "postgres":
        server = start_server(folder, kind, ["--log_statement=all"])
        return server, server.log
    return start_server(folder, kind, ["--general-log=1", f"--general-log-file={folder}/general"]), folder / "general"


def test_the_hash_of_a_range_sees_the_smallest_change(tmp_path, cluster, kind):
    """The sink creates one copy, and the other has the types of the source. Equal hashes spare the latter all reads."""
    pipeline = Pipeline(tmp_path, cluster, kind)
    target, log = log_statements(tmp_path / "target", kind)
    groups = [types for name, types in TYPES[kind].items() if name in ("numbers", "texts", "times", "others", "arrays")]
    pairs = {
        name: NEIGHBOURS[kind].get(name, [*values, "null"])[:2] for types in groups for name, values in types.items()
    }
    tables = {f"t{n}": name for n, name in enumerate(pairs)}
    alike = []
    for table, name in tables.items():
        pipeline.add_table(table, f"{name} null", pairs[name][0])
        if not re.search("point|line|polygon|geometry|hstore", name):  # the sink writes these only as JSON
            target.query(f"create table alike_{table} (id int primary key, c {name} null)")
            alike.append(table)

    # A sink compares one table at a time.
    for n, some in enumerate(itertools.batched(tables, 10, strict=False)):
        pipeline.add_source(list(some))
        for name, own in {"created": some, "alike": [table for table in some if table in alike]}.items():
            if own:
                pipeline.add_copy(f"{name}{n}", target, own, {"table.name.format": name + "_${topic}"})
    pipeline.start()
    for name, own in {"created": tables, "alike": alike}.items():
        count = " + ".join(f"(select count(*) from {name}_{table})" for table in own)
        wait_for_rows(target, f"select {count}", [(len(own),)])

    # The worker selects a column by itself only to compare rows.
    start = log.stat().st_size
    expect(pipeline.verify(), len(tables) + len(alike), [])
    lines = log.read_bytes()[start:].decode(errors="replace").splitlines()
    reads = (line for line in lines if "SELECT" in line and not re.search("hashtextextended|SHA2", line))
    read = {found for line in reads for found in re.findall(r'[`"](created|alike)_(t\d+)[`"]', line)}
    unmatched = {
        copy: [name for table, name in tables.items() if (copy, table) in read] for copy in ("created", "alike")
    }
    print(f"Of {len(tables)} types, the hashes differ for {unmatched}")

    pipeline.change_silently([f"update {table} set c = {pairs[name][1]}" for table, name in tables.items()])
    results = {(copy, tables[table]): found for (copy, table), found in pipeline.verify().items()}
    expect(results, len(tables) + len(alike), CHANGED)
    # Their records have equal values in another spelling, without trailing zeros and in UTC.
    assert unmatched["alike"] == (["numeric[]", "timetz[]"] if kind == "postgres" else [])
