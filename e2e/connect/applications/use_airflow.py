"""Migrates the database at the URL in argv[1] to the installed Airflow, and runs a DAG. argv[2] names a variable."""

import os
import sys
from pathlib import Path

import pymysql
import pymysql.converters

DAG = """
from datetime import datetime

from airflow.decorators import dag, task

@task
def extract():
    return {"city": "Zürich", "total": 1.5}

@task
def load(order):
    return order["total"] * 2

@dag(schedule=None, start_date=datetime(2024, 1, 1), tags=["shop"])
def orders():
    load(extract())

orders()
"""


def airflow(line):
    """All commands share one process, because Airflow takes seconds to import. It reads its settings then."""
    from airflow.cli.cli_parser import get_parser

    arguments = get_parser().parse_args(line.split())
    arguments.func(arguments)


if __name__ == "__main__":
    url, name = sys.argv[1:]
    if url.startswith("mysql"):
        url += f"?client_flag={pymysql.constants.CLIENT.MULTI_STATEMENTS}"

    Path("dags").mkdir()
    Path("dags/orders.py").write_text(DAG)
    os.environ |= {"AIRFLOW_HOME": os.getcwd(), "AIRFLOW__DATABASE__SQL_ALCHEMY_CONN": url}
    os.environ |= {"AIRFLOW__CORE__LOAD_EXAMPLES": "false", "AIRFLOW__CORE__FERNET_KEY": ""}
    os.environ |= {"AIRFLOW__CORE__HOSTNAME_CALLABLE": "socket.gethostname", "SCARF_ANALYTICS": "false"}

    # Airflow 3 imports mysqlclient, which has no wheels for Linux.
    sys.modules |= {"MySQLdb": pymysql, "MySQLdb.converters": pymysql.converters}
    pymysql.converters.DateTime2literal = pymysql.converters.escape_datetime

    airflow("db migrate")
    airflow("dags reserialize")
    airflow(f"variables set {name} 1")
    airflow(f"pools set {name} 3 reports")

    # The second run of a day deletes the first, with cascades.
    for day in (2, 2, 3 + len(name)):
        airflow(f"dags test orders 2024-01-{day:02}")
