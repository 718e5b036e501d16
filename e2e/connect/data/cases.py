"""Seeded records and settings of transformations."""

import base64
import json

DATA = "org.apache.kafka.connect.data."
NAMES = ["a", "b", "c", "d", "e"]
TEXTS = ["", "x", "12", "-7", "1.5", "TRUE", "300", 'q"\\\n\x01ü€🦀', "2024-02-29 13:05:09", "20240131", "a b"]
HEADERS = ["", "x", "007", "1.50", "1e3", "-40000", "true", " 5", "2024-02-29", "10:11:12.013Z", "a:b", "1" * 25]
PATTERNS = ["yyyy-MM-dd HH:mm:ss", "yyyyMMdd", "yy/M/d h:mm a", "YYYY-'W'ww-u", "EEE, dd MMM yyyy Z", "D F W k K"]
PATTERNS += ["yyyy-MM-dd'T'HH:mm:ss.SSSXXX", "EEEE MMMM G z ''S"]
SCALARS = {
    "boolean": lambda r: r.random() < 0.5,
    "int8": lambda r: r.randint(-128, 127),
    "int16": lambda r: r.randint(-32768, 32767),
    "int32": lambda r: r.randint(-(2**31), 2**31 - 1),
    "int64": lambda r: r.choice([0, -1, 1_700_000_000, r.randint(-(10**9), 10**10)]),
    "float": lambda r: r.choice([0.0, 1.5, -0.1, 1e7, 2.5e-5, 300.75]),
    "double": lambda r: r.choice([0.0, 1e10, 1e-4, r.uniform(-1000, 1000)]),
    "string": lambda r: r.choice(TEXTS),
    "bytes": lambda r: base64.b64encode(r.randbytes(r.randint(0, 4))).decode(),
}
LOGICAL = {
    "Decimal": ("bytes", lambda r: base64.b64encode(bytes([r.choice([1, 100, 200])]) + r.randbytes(2)).decode()),
    "Date": ("int32", lambda r: r.randint(1, 30000)),
    "Time": ("int32", lambda r: r.randint(0, 86_399_999)),
    "Timestamp": ("int64", lambda r: r.randint(0, 2 * 10**12)),
}


def schema(r, depth=0, defaults=True):
    kind = (
        "struct" if depth == 0 else r.choice([*SCALARS, *LOGICAL, *(["struct", "array", "map"] if depth < 3 else [])])
    )
    own = {"type": kind, "optional": depth > 0 and r.random() < 0.4}
    if kind == "struct":
        names = NAMES if depth == 0 else r.sample(NAMES, 2)
        own["fields"] = [schema(r, depth + 1, defaults) | {"field": name} for name in names]
        own |= {"name": f"shop.R{r.randrange(10**9)}", "version": 2} if r.random() < 0.5 else {}
    elif kind == "array":
        own["items"] = schema(r, depth + 1, defaults)
    elif kind == "map":
        own |= {"keys": {"type": r.choice(["string", "int32"])}, "values": schema(r, depth + 1, defaults)}
    else:
        if kind in LOGICAL:
            own |= {"type": LOGICAL[kind][0], "name": DATA + kind, "version": 1}
            own |= {"parameters": {"scale": str(r.randint(0, 4))}} if kind == "Decimal" else {}
        if defaults and r.random() < 0.25:
            own["default"] = value(r, own | {"optional": False})
    return own


def value(r, of):
    """A map has at most one entry, because Java orders the entries by their hashes."""
    if of.get("optional") and r.random() < 0.3:
        return None
    if of["type"] == "struct":
        return {field["field"]: value(r, field) for field in of["fields"]}
    if of["type"] == "array":
        return [value(r, of["items"]) for _ in range(r.randint(0, 2))]
    if of["type"] == "map":
        entries = [[value(r, of["keys"]), value(r, of["values"])] for _ in range(r.randint(0, 1))]
        return dict(entries) if of["keys"]["type"] == "string" else entries
    logical = LOGICAL.get(of.get("name", "").removeprefix(DATA))
    return logical[1](r) if logical else SCALARS[of["type"]](r)


def record(r, has_schema, defaults=True):
    of = schema(r, 0 if r.random() < 0.9 else 1, defaults)
    payload = value(r, of)
    return json.dumps({"schema": of, "payload": payload} if has_schema else payload).encode()


def transformation(r):
    one, other = r.sample([*NAMES, "z"], 2)
    kind = r.choice(["int8", "int16", "int32", "int64", "float32", "float64", "boolean", "string", "string"])
    times = {"field": one, "target.type": r.choice(["string", "unix", "Timestamp", "Date", "Time"])}
    times |= {"format": r.choice(PATTERNS), "unix.precision": r.choice(["seconds", "milliseconds", "microseconds"])}
    inserts = {"topic.field": "t!", "partition.field": "p", "offset.field": "o?", "timestamp.field": "ts"}
    sided = [
        ("Cast", {"spec": f"{one}:{kind}"}),
        ("Cast", {"spec": f"{one}:{kind},{other}:string"}),
        ("ExtractField", {"field": one}),
        ("ExtractField", {"field": r.choice([f"{one}.{other}", f"`{one}`"]), "field.syntax.version": "V2"}),
        ("Flatten", {"delimiter": r.choice([".", "_"])}),
        ("HeaderFrom", {"fields": f"{one},{other}", "headers": "x,y", "operation": r.choice(["move", "copy"])}),
        ("HoistField", {"field": one}),
        ("InsertField", inserts | {"static.field": r.choice(["s", one]), "static.value": "v"}),
        ("MaskField", {"fields": one} | r.choice([{}, {"replacement": "300"}, {"replacement": "***"}])),
        ("ReplaceField", r.choice([{"exclude": one}, {"include": f"{one},{other}"}, {}]) | {"renames": f"{other}:n"}),
        ("SetSchemaMetadata", r.choice([{"schema.name": "n.N"}, {"schema.version": "5"}])),
        ("TimestampConverter", times),
        ("TimestampConverter", times),
    ]
    routes = [
        ("(.*)", "p-$1"),
        (r"db\.(?<t>\w+)", r"${t}_x\$"),
        ("(d)(.*?)", "$21-$1"),
        (r"\Qdb.\E(?!x)\p{Alpha}+", "$0x"),
    ]
    whole = [
        ("DropHeaders", {"headers": r.choice(["h", "x,y"])}),
        ("Filter", {}),
        ("InsertHeader", {"header": "h", "value.literal": r.choice(HEADERS[1:])}),
        ("RegexRouter", dict(zip(["regex", "replacement"], r.choice(routes), strict=True))),
        ("TimestampRouter", {"timestamp.format": r.choice(PATTERNS)}),
        ("ValueToKey", {"fields": f"{one},{other}"}),
    ]
    name, own = r.choice([(name + r.choice(["$Key", "$Value"]), own) for name, own in sided] + whole)
    own |= {"type": f"org.apache.kafka.connect.transforms.{name}", "replace.null.with.default": flag(r)}
    if name.startswith("Flatten"):
        own["replace.null.with.default"] = "true"  # Java's class has no such setting
    settings = {"transforms": "t", "klamm.accept.changed.values": "misread-time,overflow"}
    if r.random() < 0.2:
        name = r.choice(["HasHeaderKey", "RecordIsTombstone", "TopicNameMatches"])
        settings |= {"predicates": "p", "predicates.p.type": f"org.apache.kafka.connect.transforms.predicates.{name}"}
        settings |= {"predicates.p.name": r.choice("hx"), "predicates.p.pattern": "db.*"}
        own |= {"predicate": "p", "negate": flag(r)}
    return settings | {f"transforms.t.{name}": text for name, text in own.items()}


def flag(r):
    return r.choice(["true", "false"])
