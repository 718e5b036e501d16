"""Other programs that read tables. Each takes the table's location, and returns its rows as dicts."""

import json
import os
import sys
from pathlib import Path

from harness import eventually


def sink(topic, bucket, format="Iceberg", **settings):
    own = {"name": f"{topic}-{format}", "connector.class": "klamm.TableSink", "topics": topic}
    own |= {"table.format": format, "table.commit.interval.ms": 0}
    own |= {"table.bucket.url": bucket} if bucket else {}
    return own | {name.replace("_", "."): value for name, value in settings.items()}


def wait_for(worker, connector, **wanted):
    """Returns the state of the table when it has the wanted figures."""

    def reached():
        failed = [task for task in worker.tasks(connector["name"]) if task["state"] == "FAILED"]
        if failed:
            raise RuntimeError(failed)
        status, body = worker.call("GET", f"/tables/{connector['name']}")
        assert status == 200 and wanted.items() <= body.items(), body
        return body

    return eventually(f"{connector['name']} has {wanted}", reached, 180)


def duck(endpoint=None):
    import duckdb

    database = duckdb.connect(config={"autoinstall_known_extensions": "false", "autoload_known_extensions": "false"})
    for name in ("avro", "httpfs", "iceberg", "delta"):
        packages = (Path(folder) / f"duckdb_extension_{name}" for folder in sys.path)
        database.execute(f"LOAD '{next(f for package in packages for f in package.rglob('*.duckdb_extension'))}'")
    keys = f"KEY_ID 'test', SECRET '{os.environ['AWS_SECRET_ACCESS_KEY']}', REGION 'us-east-1'"
    host = (endpoint or os.environ["AWS_ENDPOINT_URL"]).removeprefix("http://")
    database.execute(f"CREATE SECRET (TYPE s3, {keys}, ENDPOINT '{host}', URL_STYLE 'path', USE_SSL false)")
    return database


def local(location):
    return location.removeprefix("file://")


def duckdb_rows(function):
    def read(location, where="true", endpoint=None):
        query = f"SELECT * FROM {function}('{local(location)}') WHERE {where}"
        return duck(endpoint).sql(query).to_arrow_table().to_pylist()

    return read


def iceberg_table(location):
    from pyiceberg.table import StaticTable

    return StaticTable.from_metadata(location)


def pyiceberg(location):
    return iceberg_table(location).scan().to_arrow().to_pylist()


def deltalake(location):
    from deltalake import DeltaTable

    return DeltaTable(location).to_pyarrow_table().to_pylist()


def hudi(location):
    from hudi import HudiTableBuilder

    return [row for batch in HudiTableBuilder.from_base_uri(location).build().read() for row in batch.to_pylist()]


def clickhouse_hudi(location, endpoint):
    """ClickHouse reads Hudi only from a bucket."""
    import chdb

    source = f"hudi('{endpoint}/{location.removeprefix('s3://')}/', 'test', '{os.environ['AWS_SECRET_ACCESS_KEY']}')"
    text = str(chdb.query(f"SELECT * FROM {source} SETTINGS output_format_json_quote_64bit_integers=0", "JSONEachRow"))
    return [json.loads(line) for line in text.splitlines()]


duckdb_iceberg, duckdb_delta = duckdb_rows("iceberg_scan"), duckdb_rows("delta_scan")
READERS = {"Iceberg": [duckdb_iceberg, pyiceberg], "Delta": [duckdb_delta, deltalake], "Hudi": [hudi]}


def columns(rows, *names):
    """PyIceberg gives an empty list for a list that is null."""
    cells = (tuple(None if row.get(name) == [] else row.get(name) for name in names) for row in rows)
    return sorted(cells, key=lambda row: row[0])
