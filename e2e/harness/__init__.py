"""Servers for the tests of connectors, tables and buckets. `fixtures` offers them to pytest."""

from harness.klamm import Cluster, Worker, klamm, program, write_properties
from harness.processes import Process, eventually, http, ports

__all__ = ["Cluster", "Process", "Worker", "eventually", "http", "klamm", "ports", "program", "write_properties"]
