"""Measures the HTTP sink with its default settings, on one core, against a receiver that takes 20 ms.

Prints a Markdown table. The time runs from the receiver's first call to its last.
"""

import argparse
import asyncio
import json
import os
import random
import tempfile
from pathlib import Path

from harness import Cluster, Worker, eventually
from harness.processes import RUNNING
from webhook_receiver import OK, Answer, Call, Receiver

AIM = 5000
DELAY_SECONDS = 0.02
SETTINGS = {
    "connector.class": "io.confluent.connect.http.HttpSinkConnector",
    "key.converter": "org.apache.kafka.connect.storage.StringConverter",
    "value.converter": "org.apache.kafka.connect.json.JsonConverter",
    "value.converter.schemas.enable": "false",
}


async def answer_later(_: Call) -> Answer:
    await asyncio.sleep(DELAY_SECONDS)
    return OK


def measure(folder: Path, cluster: Cluster, records: int, keys: int) -> tuple[float, float, float]:
    """Returns the calls in a second, the calls in a second of the worker's CPU time, and its peak memory."""
    topic, chance = f"orders-{keys}", random.Random(1)
    cluster.create_topic(topic, 3)
    orders = ({"id": n, "total": chance.randrange(100_000) / 100, "note": "x" * 200} for n in range(records))
    cluster.produce(topic, ({"key": str(chance.randrange(keys)), "value": json.dumps(one)} for one in orders))

    with Receiver(answer_later) as receiver:
        worker = Worker(folder / topic, cluster)
        worker.command = ["taskset", "--cpu-list", max(os.sched_getaffinity(0)), *worker.command]
        before = worker.start().cpu_seconds()
        settings = SETTINGS | {"topics": topic, "http.api.url": receiver.url}
        assert worker.call("PUT", f"/connectors/{topic}/config", settings)[0] == 201

        eventually("all records have arrived", lambda: len(receiver.accepted) >= records, 600)
        cpu, peak = worker.cpu_seconds() - before, worker.resident_mib("VmHWM")
        worker.stop()

    assert len({call.ids[0] for call in receiver.accepted}) == records
    return records / (receiver.calls[-1].time + DELAY_SECONDS - receiver.calls[0].time), records / cpu, peak


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--records", type=int, default=50_000)
    parser.add_argument("--keys", type=int, nargs="+", default=[1_000_000, 1000], help="the aim is for the first")
    arguments = parser.parse_args()

    print("| HTTP sink: keys | calls/s | calls per CPU second | peak memory, MiB | aim |\n|---|---|---|---|---|")
    with tempfile.TemporaryDirectory() as folder:
        try:
            cluster = Cluster(Path(folder) / "cluster").start()
            for keys in arguments.keys:
                rate, cpu_rate, peak = measure(Path(folder), cluster, arguments.records, keys)
                verdict = f"{AIM:,}: {'met' if rate >= AIM else 'missed'}" if keys == arguments.keys[0] else ""
                print(f"| {keys:,} | {rate:,.0f} | {cpu_rate:,.0f} | {peak:.0f} | {verdict} |", flush=True)
        finally:
            while RUNNING:
                RUNNING.pop().kill()


if __name__ == "__main__":
    main()
