"""Columns and settings for the JDBC source. `observe` returns what any worker makes of them."""

import json
import random
import uuid

from jdbc.common import JAVA_ZONE, SOURCE, create, has_failed, login, wait


def seeded(timestamp):
    dice = random.Random(1)
    for _ in range(4):
        day = f"{dice.randint(1, 2400):04}-{dice.randint(1, 12):02}-{dice.randint(1, 28):02}"
        clock = f"{dice.randrange(24):02}:{dice.randrange(60):02}:{dice.randrange(60):02}.{dice.randrange(10**6):06}"
        precision = dice.randint(2, 24)
        scale = dice.randrange(precision)
        digits = str(dice.randrange(10 ** (precision - 1), 10**precision))

        yield f"date = '{day}'"
        yield f"{timestamp} = '{day} {clock}'"
        yield f"decimal({precision},{scale}) = -{digits[: precision - scale]}.{digits[precision - scale :]}"


def common(timestamp):
    moments = ["2024-02-29 01:02:03.456789", "1969-12-31 23:59:59.000001", "9999-12-31 23:59:59", "0001-01-01 12:00:00"]
    moments += ["2024-11-03 01:30:00", "1890-06-01 12:00:00"]  # New York had the first twice
    return [
        *("smallint = -32768", "int not null = -2147483648", "int = null", "bigint = 9007199254740993"),
        *("decimal(2,0) = 99", "decimal(4,0) = 9999", "numeric(9,0) not null = 5", "decimal(18,0) = 7"),
        *("decimal(19,0) = 7", "decimal(18,2) = 9007199254740993.01", "numeric(30,10) = 1.1", "boolean = true"),
        *("boolean not null = false", "double precision = 0.30000000000000004", "char(5) = 'a b'"),
        *("varchar(9) not null = 'ä€'", "text = ''", "json = '[1, 2]'", "date not null = '2024-02-29'"),
        *("date = '9999-12-31'", "date = '0001-01-01'", "date = '1582-10-04'", "time(6) = '12:34:56.789012'"),
        *(f"{timestamp} not null = '{moment}'" for moment in moments),
        *seeded(timestamp),
    ]


# `type = value`. The columns of one database share a table.
MYSQL = [
    *common("datetime(6)"),
    *("tinyint = -128", "tinyint unsigned = 255", "tinyint(1) = 7", "tinyint(1) unsigned = 1"),
    *("smallint unsigned = 65535", "mediumint = -8388608", "mediumint unsigned = 16777215"),
    *("int unsigned = 4294967295", "int(12) zerofill = 5", "bigint unsigned = 5", "decimal(6,2) unsigned = 1.1"),
    *("float = 0.1", "float = 16777215", "bit(1) = 1", "bit(7) = 100", "bit(12) = 5", "bit(64) = 5", "year = 2155"),
    *("timestamp(6) not null = '2024-07-01 12:00:00.5'", "varchar(5) collate utf8mb4_bin = 'a'", "longtext = 'a'"),
    *("enum('a','b') = 'b'", "set('a','b') = 'a,b'", "binary(3) = x'00ff'", "varbinary(3) = x'ff'", "blob = x'00'"),
    "point = point(1, 2)",
]
POSTGRES = [
    *common("timestamp"),
    *("real = 0.1", "numeric = 12.0", "money = 12.5", "oid = 7", "bit(1) = '1'", "bit(3) = '101'", "name = 'a'"),
    *("bit(12) = '101010101010'", "varbit = '10'", "timetz = '12:00:00.5+02'", "bytea = '\\x00ff'", "\"char\" = 'a'"),
    *("timestamptz = '2024-07-01 12:00:00.5+02'", "timestamptz = '1000-07-01 12:00:00+00'", "jsonb not null = '[1]'"),
    *("uuid not null = '00000000-0000-0000-0000-000000000001'", "xml not null = '<a/>'", "int[] = '{1}'"),
    *("interval not null = '1 day'", "inet = '10.0.0.1'", "mood not null = 'good'", "price = 1.5"),
    "date = '0044-03-15 BC'",
]
EXPRESSIONS = ["1", "'a'", "id + 1", "cast(id as decimal(8,2))", "cast(id as decimal(9,0))", "id * 2.0", "null"]
EXPRESSIONS += ["coalesce(id, 0)", "id > 0", "(select count(*) from wide)", "(select sum(id) from wide)", "date(at)"]

# Each of these can fail a task, so it has its own table. After `?` stand parameters, and after `;` a setting.
NEW_YORK = "db.timezone=America/New_York"
ALONE = ["time = '24:00:00'", f"time = '23:00:00';{NEW_YORK}", "time = '01:00:00';db.timezone=IST"]
ALONE += ["date = '1582-10-10'"]
MYSQL_ALONE = [
    *ALONE,
    *("bigint unsigned = 18446744073709551615", "bit(8) = 200", "bit(12) = 4095", "time = '-01:00:00'", "year = 0"),
    *("date = '0000-00-00'", "date = '2020-02-00'", "datetime = '0000-00-00'", "date not null = '0000-00-00'"),
    *(f"datetime = '0000-00-00'?zeroDateTimeBehavior={word}" for word in ("convertToNull", "ROUND", "EXCEPTION")),
    f"datetime = '2024-03-10 02:30:00';{NEW_YORK}",
]
POSTGRES_ALONE = [
    *ALONE,
    *("numeric = 'NaN'", "money = 1234.5", "money = -1", "bit(8) = '11111111'", "date = 'infinity'"),
    *("timestamp = 'infinity'", "timetz = '01:00:00+02'", "numeric(3,-2) = 1200", "numeric = 1e-130"),
    *("numeric = 12.5", "numeric = 12.5;numeric.mapping=best_fit"),
    f"timestamp = '2024-03-10 02:30:00';{NEW_YORK}",
]

VARIANTS = ["table", "query", "query;numeric.mapping=best_fit", f"table;{NEW_YORK}", "table;db.timezone=Asia/Kolkata"]
VARIANTS += [f"table;numeric.mapping={word}" for word in ("precision_only", "best_fit_eager_double")]
VARIANTS += ["table;date.calendar.system=PROLEPTIC_GREGORIAN", "table;timestamp.granularity=micros_long"]
VARIANTS += [f"table;timestamp.granularity=nanos_iso_datetime_string;{NEW_YORK}"]
MYSQL_VARIANTS = [
    "table?serverTimezone=Asia/Shanghai",
    "table?tinyInt1isBit=false&yearIsDateType=false",
    "table?transformedBitIsBoolean=true",
    "table?transformedBitIsBoolean=false",
    "table?connectionTimeZone=-03:00&forceConnectionTimeZoneToSession=true",
    "table?sessionVariables=time_zone='-03:00'",
]
KEYED = {"mode": "timestamp+incrementing", "timestamp.column.name": "at", "incrementing.column.name": "id"}
KEYED |= {"transforms": "k", "transforms.k.type": "org.apache.kafka.connect.transforms.ValueToKey"}
KEYED |= {"transforms.k.fields": "id,at"}


def fill(database, table, columns):
    pairs = [column.split("?")[0].split(";")[0].split(" = ") for column in columns]
    definitions = ", ".join(f"c{n} {kind}" for n, (kind, _) in enumerate(pairs))
    values = ", ".join(value for _, value in pairs)

    with database.connect() as connection:
        run = connection.cursor().execute
        is_mysql = "postgres" not in database.url
        if is_mysql:
            run("set sql_mode = ''")
        run(f"drop table if exists {table}")
        options = "character set utf8mb4" if is_mysql else ""
        run(f"create table {table} (id serial primary key, at timestamp(6) not null, {definitions}) {options}")
        run(f"insert into {table} values (1, '2024-05-05 10:00:00.123456', {values})")


def fields(record, labels):
    """The type and the value of each field, by the label of its column."""
    document = json.loads(record.value())
    found = dict.fromkeys(labels, "no field")
    for field in document["schema"]["fields"][2:]:
        kind = field.get("name", field["type"]).split(".")[-1] + "?" * field["optional"]
        words = [kind, *field.get("parameters", {}).values(), json.dumps(document["payload"][field["field"]])]
        found[labels[int(field["field"][1:])]] = " ".join(words)
    return found


def observe(worker, cluster, database, url, more):
    """Returns the answers by variant and column. MySQL's clock must be in UTC+2."""
    is_mysql = "postgres" not in url
    columns = MYSQL if is_mysql else POSTGRES
    if not is_mysql and not database.query("select 1 from pg_type where typname = 'mood'"):
        database.query("create type mood as enum ('good'); create domain price as numeric(6,2) not null")
    fill(database, "wide", columns)

    def start(case, table, settings):
        name = uuid.uuid4().hex
        create(worker, name, SOURCE | JAVA_ZONE | login(database, url, case) | {"topic.prefix": name} | settings | more)
        return name, name + table

    started = []
    computed = ", ".join(f"{sql} as c{len(columns) + n}" for n, sql in enumerate(EXPRESSIONS))
    for variant in VARIANTS + MYSQL_VARIANTS * is_mysql:
        if variant.startswith("query"):
            query = {"query": f"select w.*, {computed} from wide w"}
            started.append((variant, columns + EXPRESSIONS, *start(variant, "", KEYED | query)))
        else:
            started.append((variant, columns, *start(variant, "wide", KEYED | {"table.whitelist": "wide"})))
    for n, case in enumerate(MYSQL_ALONE if is_mysql else POSTGRES_ALONE):
        fill(database, f"alone{n}", [case])
        started.append(("alone", [case], *start(case, f"alone{n}", {"mode": "bulk", "table.whitelist": f"alone{n}"})))

    answers = {}
    for variant, labels, name, topic in started:
        found = read(worker, cluster, name, topic, labels)
        answers |= {(variant, label): answer for label, answer in found.items()}
        worker.call("DELETE", f"/connectors/{name}")
    return answers


def read(worker, cluster, name, topic, labels):
    records = wait(lambda: cluster.consume(topic) or has_failed(worker, name))
    if records is True:
        return dict.fromkeys(labels, "refused")

    found = fields(records[0], labels)
    if records[0].key():
        [stored] = wait(lambda: worker.call("GET", f"/connectors/{name}/offsets")[1]["offsets"])
        stored["offset"] = {key: value for key, value in stored["offset"].items() if not key.startswith("klamm_")}
        found |= {"the key": records[0].key().decode(), "the offset": json.dumps(stored, sort_keys=True)}
    return found
