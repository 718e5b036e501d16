"""Edge values of each type, and seeded schemas of Connect that combine them."""

import base64

DATA = "org.apache.kafka.connect.data."


def whole(bits):
    return [0, 1, -1, 64, 2 ** (bits - 1) - 1, -(2 ** (bits - 1))]


def unscaled(number):
    size = (number + (number < 0)).bit_length() // 8 + 1
    return base64.b64encode(number.to_bytes(size, signed=True)).decode()


def logical(name, kind, **parameters):
    return {"type": kind, "name": DATA + name, "version": 1} | ({"parameters": parameters} if parameters else {})


LONGS = [*whole(64), 2**53 + 1]
FLOATS = [0.0, -1.5, 2.0**24, 2.0**-126, (2 - 2.0**-23) * 2.0**127]
DOUBLES = [0.0, 0.1, 1e-7, 2.0**53 + 2, 2.2250738585072014e-308, -1.7976931348623157e308]
NOT_FINITE = ["NaN", "Infinity", "-Infinity"]
TEXTS = ["", "007", "null", 'q"\\/\n\0\x7f', "ü€\u2028\ufeff🦀"]
BYTES = [b"", b"\0", b"\nhello", b"\xff\xfe\x80"]
UNSCALED = [0, 110, -1, 128, -129, 519, 2**64 - 1, -(10**38) + 1]
DAYS = [0, -1, 19782, -141427, 2932896]
MILLIS = [0, -1, 1_709_211_909_123, -62_135_596_800_000, 253_402_300_799_999]
# Each schema with its values, both as JsonConverter writes them.
SCALARS = {
    "boolean": ({"type": "boolean"}, [False, True]),
    "int8": ({"type": "int8"}, whole(8)),
    "int16": ({"type": "int16"}, whole(16)),
    "int32": ({"type": "int32"}, whole(32)),
    "int64": ({"type": "int64"}, LONGS),
    "float": ({"type": "float"}, FLOATS),
    "double": ({"type": "double"}, DOUBLES),
    "string": ({"type": "string"}, TEXTS),
    "bytes": ({"type": "bytes"}, [base64.b64encode(one).decode() for one in BYTES]),
    "Decimal": (logical("Decimal", "bytes", scale="2"), [unscaled(one) for one in UNSCALED]),
    "Date": (logical("Date", "int32"), DAYS),
    "Time": (logical("Time", "int32"), [0, 1, 86_399_999]),
    "Timestamp": (logical("Timestamp", "int64"), MILLIS),
}


def type_name(of):
    return of["name"].removeprefix(DATA) if of.get("name", "").startswith(DATA) else of["type"]


def struct(name=None, **fields):
    own = {"type": "struct", "fields": [of | {"field": field} for field, of in fields.items()]}
    return own | ({"name": name} if name else {})


def schema(r, depth=0):
    kind = r.choice([*SCALARS, *(["struct", "array", "map"] * 2 if depth < 3 else [])]) if depth else "struct"
    if kind == "struct":
        fields = {name: schema(r, depth + 1) for name in r.sample(["id", "note", "unit_price", "at", "B"], 3)}
        own = struct(r.choice([None, f"shop.R{r.randrange(1000)}"]), **fields)
    elif kind == "array":
        own = {"type": kind, "items": schema(r, depth + 1)}
    elif kind == "map":
        own = {"type": kind, "keys": {"type": r.choice(["string", "int32"])}, "values": schema(r, depth + 1)}
    else:
        own = SCALARS[kind][0]
    return own | {"optional": depth > 0 and r.random() < 0.3}


def value(r, of, entries=1):
    """Java orders the entries of a map by their hashes, so a comparison of bytes takes only one."""
    if of.get("optional") and r.random() < 0.3:
        return None
    if of["type"] == "struct":
        return {field["field"]: value(r, field, entries) for field in of["fields"]}
    if of["type"] == "array":
        return [value(r, of["items"], entries) for _ in range(r.randint(0, 2))]
    if of["type"] == "map":
        pairs = {value(r, of["keys"]): value(r, of["values"], entries) for _ in range(r.randint(0, entries))}
        return pairs if of["keys"]["type"] == "string" else [list(pair) for pair in pairs.items()]
    return r.choice(SCALARS[type_name(of)][1])
