"""Databases that write a log of their changes. The row metadata of the binlog stays at its default."""

import os
import signal

from harness import servers

KINDS = ["postgres", "mysql", "mariadb"]
GTIDS = ["--gtid-mode=ON", "--enforce-gtid-consistency=ON"]


def start_database(folder, kind, options=()):
    folder.mkdir(exist_ok=True)
    if kind == "postgres":
        database = servers.Postgres(folder)
        database.command += ["--wal_level=logical", "--max_replication_slots=40", "--max_wal_senders=40"]
    else:
        database = servers.MySql(folder, kind == "mariadb", package=kind)
        database.command = [option for option in database.command if option != "--skip-log-bin"]
        database.command += ["--log-bin=binlog", "--binlog-format=ROW", "--server-id=1", "--sync-binlog=0"]

    database.command += options
    return database.start()


def kill_database(database):
    """PostgreSQL's backends have sessions of their own. A stopped parent neither starts nor reaps one."""
    database.signal(signal.SIGSTOP)
    for pid in database.children():
        os.kill(pid, signal.SIGKILL)
    database.kill()


def numbers(database, first, last):
    """Returns a table expression with the column `n`."""
    if database.kind == "postgres":
        return f"generate_series({first}, {last}) n"

    array = f"concat('[0', repeat(',0', {last - first}), ']')"
    return f"(select i + {first - 1} as n from json_table({array}, '$[*]' columns (i for ordinality)) items) numbers"
