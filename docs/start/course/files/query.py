import sys

import duckdb
from pyiceberg.catalog import load_catalog

catalog = load_catalog("lake", uri="http://connect:8083/iceberg")
sales = catalog.load_table("klamm.sales").scan().to_arrow()

duckdb.sql(sys.argv[1]).show()  # DuckDB finds the variable sales by its name
