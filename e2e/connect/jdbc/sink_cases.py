"""Values, columns and names for the JDBC sink. `observe` returns what any worker makes of them."""

import json
import uuid

from jdbc.common import JAVA_ZONE, SINK, create, has_failed, login, wait

NOON = 1709294400123
# `type of the field = JSON -> column`. TS is a timestamp without a zone, and TZ one with it.
VALUES = [
    *(f"Timestamp = {NOON} -> {column}" for column in ("TS", "TZ", "date")),
    *(f"Timestamp = {millis} -> TS" for millis in (-1, 253402214400000, -30594024000000, -2511518400000)),
    *(f"Date = {days} -> date" for days in (19783, 2932896, -354000)),
    *(f"Time = {millis} -> time(6)" for millis in (3600123, 82800000)),
    *("Date = 19783 -> TS", "Decimal = 1.10 -> text", "Decimal = 1.25 -> decimal(5,1)"),
    *("double = 5.0 -> int", "double = 0.1 -> decimal(9,4)", "float = 0.1 -> double precision", "int32 = 5 -> text"),
    *("int64 = 9007199254740993 -> bigint", "boolean = true -> boolean", "boolean = true -> text"),
    *('string = "ä" -> text', 'string = "[1]" -> json', "int32 = null -> int"),
]
ALONE = ["Decimal = 5.50 -> int", "double = 2.5 -> int", "int64 = 3000000000 -> int", 'string = "abc" -> char(2)']
ALONE += ['string = "5" -> int', "int8 = 1 -> boolean", f"Timestamp = {NOON} -> text"]
ALONE += ["Decimal = 5.00 -> int", "Date = -719164 -> date", "Timestamp = -62135769600000 -> TS"]
VARIANTS = ["table", "table;db.timezone=Asia/Kolkata", "table;date.calendar.system=PROLEPTIC_GREGORIAN"]
VARIANTS += [f"table;db.timezone=America/New_York;date.timezone={word}" for word in ("UTC", "DB_TIMEZONE")]
VARIANTS += ["table?serverTimezone=Asia/Shanghai"]

# `topic table.name.format`, in which N is a new name. The schema `sales` exists, and the table does not.
NAMES = ["N ${topic}", "N Big${topic}", "N Big${topic};quote.sql.identifiers=never", 'a.b.N "${topic}"']
NAMES += ["sales.N ${topic}", "test.sales.N ${topic}", "absent.N ${topic}", "N sales.${topic}"]
NAMES += ['a.N "sales"."${topic}"', "N other.sales.${topic}", 'N "${topic}']
POSTGRES_NAMES = ["N ${topic}?currentSchema=sales", "N ${topic}?options=-c%20search_path=sales"]
POSTGRES_NAMES += ["N ${topic}?options=--search_path%3Dsales+-cwork_mem=8MB"]
POSTGRES_NAMES += ["N ${topic}?prepareThreshold=0&currentSchema=sales"]


def record(cases):
    schemas = []
    values = []
    for n, case in enumerate(cases):
        kind, value = case.split(" -> ")[0].split(" = ")
        schema = {"field": f"c{n}", "type": kind, "optional": True}
        if plain := {"Date": "int32", "Time": "int32", "Timestamp": "int64", "Decimal": "bytes"}.get(kind):
            schema |= {"type": plain, "name": f"org.apache.kafka.connect.data.{kind}", "parameters": {"scale": "2"}}
        schemas.append(schema)
        values.append(f'"c{n}": {value}')
    return f'{{"schema": {json.dumps({"type": "struct", "fields": schemas})}, "payload": {{{", ".join(values)}}}}}'


def observe(worker, cluster, database, url, more):
    """Returns the answers by variant and case. MySQL's clock must be in UTC+2."""
    is_mysql = "postgres" not in url
    types = {"TS": "datetime(6)", "TZ": "timestamp(6) null"} if is_mysql else {"TS": "timestamp", "TZ": "timestamptz"}
    database.query("create schema if not exists sales")
    started = []

    def start(name, topic, cases, settings):
        cluster.create_topic(topic)
        cluster.produce(topic, [record(cases)])
        create(worker, name, SINK | JAVA_ZONE | {"topics": topic} | settings | more)

    for variant, cases in [(variant, VALUES) for variant in VARIANTS] + [("alone", [case]) for case in ALONE]:
        name = "t" + uuid.uuid4().hex
        columns = [case.split(" -> ")[1] for case in cases]
        database.query(f"create table {name} ({', '.join(f'c{n} {types.get(c, c)}' for n, c in enumerate(columns))})")
        start(name, name, cases, login(database, url, variant))
        texts = ", ".join(f"concat(c{n})" for n in range(len(cases)))
        started.append((variant, cases, name, f"select {texts} from {name}"))

    for case in NAMES + POSTGRES_NAMES * (not is_mysql):
        name = "t" + uuid.uuid4().hex
        topic, table = case.split(";")[0].split("?")[0].replace("N", name).split()
        own = {"table.name.format": table.replace('"', "`") if is_mysql else table, "auto.create": True}
        start(name, topic, ["int32 = 1"], login(database, url, case) | own)
        found = f"select concat(table_schema, ' ', replace(table_name, '{name}', 'N')) from information_schema.tables"
        started.append(("name", [case], name, f"{found} where position('{name}' in table_name) > 0"))

    answers = {}
    for variant, cases, name, sql in started:
        rows = wait(lambda sql=sql, name=name: database.query(sql) or has_failed(worker, name))
        row = ["refused"] * len(cases) if rows is True else rows[0]
        answers |= {(variant, case): text or "null" for case, text in zip(cases, row, strict=True)}
        worker.call("DELETE", f"/connectors/{name}")
    return answers
