"""Confluent's clients and its converter for Connect read each other's records, on a plain and on a secured cluster."""
import tap
from nodes import enter_folder
from registries import Cluster
from registry_clients import Program, Python, admit_ann, write_through_topics
from tap import check, expect, run_all

tap.LIMIT_S = 240
CLIENTS = [
    Python(),
    Program("node"),
    Program("go"),
    Program("java", decodes=("avro",)),
    Program("converter", formats=("avro",)),
]
enter_folder("registry-serializers")


def add_checks(kind, numbers):
    started, records = [], {}

    @check(f"a {kind} cluster starts")
    def _():
        started.append(Cluster(numbers, secured=kind == "secured"))
        if kind == "secured":
            admit_ann(started[0])

    for index, client in enumerate(CLIENTS):
        @check(f"{client.name} writes {', '.join(client.formats)} to the {kind} cluster")
        def _(index=index, client=client):
            records.update(write_through_topics(started[0], index % 2, client))

    for index, client in enumerate(CLIENTS):
        @check(f"{client.name} reads the records of all clients from the {kind} cluster")
        def _(index=index, client=client):
            client.check_read(started[0], (index + 1) % 2, records)
            expect(sum(len(one.formats) for one in CLIENTS), len(records), "records")

    @check(f"the {kind} cluster stops")
    def _():
        started[0].stop()


add_checks("plain", [1, 2])
add_checks("secured", [3, 4])
run_all()
