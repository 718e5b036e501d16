"""For the types of `cdc/postgres_types.py` and `cdc/mysql_types.py`, two values that differ as little as they can.

A type without an entry has its first two values there, or else its only one and null.
"""

from cdc.postgres_types import quoted

DAY = "2024-02-29 "
WIDE = "9" * 35 + "." + "9" * 29


def clocks(digits, day="", zone=""):
    step = "12:34:50." + "1".rjust(digits, "0") if digits else "12:34:51"
    return [f"{day}12:34:50{zone}", f"{day}{step}{zone}"]


COMMON = {
    "smallint": ["10", "11"],
    "bigint": ["9007199254740992", "9007199254740993"],
    "date": ["2024-02-28", "2024-02-29"],
    "char(5)": ["ab", "aB"],
    "varchar(20)": ["a", "a "],
    "text": ["grün", "grun"],
}
POSTGRES = COMMON | {
    "integer": ["2147483646", "2147483647"],
    "real": ["1", "1.0000001"],
    "double precision": ["0.3", "0.30000000000000004"],
    "numeric(10,2)": ["1.50", "1.51"],
    "numeric(65,30)": [WIDE + "8", WIDE + "9"],
    "numeric": ["1", "1." + "0" * 40 + "1"],
    "money": ["12.34", "12.35"],
    "bit(10)": ["1000000001", "1000000000"],
    "varbit(70)": ["1", "11"],  # a record has no leading zeros, which is a limit in docs/guides/resync.md
    "varbit": ["1", "10"],
    "citext": ["Mixed", "mixed"],
    "bytea": ["\\x00", "\\x0000"],
    "json": ['{"a": 9007199254740992}', '{"a": 9007199254740993}'],
    "jsonb": ['{"a": 0.1}', '{"a": 0.10000000000000000001}'],
    "xml": ["<a>b</a>", "<a>B</a>"],
    "uuid": ["00000000-0000-0000-0000-000000000000", "00000000-0000-0000-0000-000000000001"],
    "timetz": clocks(6, zone="+02"),
    "interval": ["1 mon", "30 days"],
    "inet": ["192.0.2.1/31", "192.0.2.1/32"],
    "point": ["(0.3,0)", "(0.30000000000000004,0)"],
    "hstore": ["a=>NULL", 'a=>"NULL"'],
    "numrange": ["[1,2)", "[1,2]"],
    "integer[]": ["{}", "{NULL}"],
    "double precision[]": ["{0.3}", "{0.30000000000000004}"],
    "text[]": ["{a,b}", '{"a,b"}'],
    "timestamp[]": [f'{{"{moment}"}}' for moment in clocks(6, DAY)],
}
for suffix, digits in {"": 6, "(0)": 0, "(3)": 3}.items():
    POSTGRES |= {f"time{suffix}": clocks(digits)}
    POSTGRES |= {f"timestamp{zone}{suffix}": clocks(digits, DAY) for zone in ("", "tz")}

MYSQL = COMMON | {
    "int": ["2147483646", "2147483647"],
    "bigint unsigned": ["18446744073709551614", "18446744073709551615"],
    "tinyint(1)": ["1", "2"],
    "float": ["1", "1.0000001"],
    "float(7,2)": ["1.25", "1.26"],
    "double": ["0.3", "0.30000000000000004"],
    "decimal": ["10", "100"],
    "decimal(10,2)": ["1.50", "1.51"],
    "decimal(65,30)": [WIDE + "8", WIDE + "9"],
    "char(255)": ["😀", "😢"],
    "varchar(9) charset latin1": ["ü", "u"],
    "varchar(9) charset utf16": ["😀", "😢"],
    "varbinary(9)": ["a", "a "],
    "blob": ["a", "A"],
    "json": POSTGRES["json"],
    "year": ["2024", "2025"],
}
for digits in (0, 1, 3, 4, 6):
    suffix = f"({digits})" if digits else ""
    MYSQL |= {f"time{suffix}": clocks(digits)}
    MYSQL |= {f"{kind}{suffix}": clocks(digits, DAY) for kind in ("datetime", "timestamp")}

NEIGHBOURS = {"postgres": quoted(POSTGRES), "mysql": quoted(MYSQL)}
NEIGHBOURS["mysql"] |= {"bit(64)": ["~0", "~1"], "varchar(300)": ["'NULL'", "null"], "tinytext": ["''", "null"]}
NEIGHBOURS["mariadb"] = NEIGHBOURS["mysql"]
