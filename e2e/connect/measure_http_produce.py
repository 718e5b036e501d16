"""Measures the CPU time of producing over HTTP, and prints a Markdown table.

`--peer` is the shell command of a REST proxy. It gets the variables BOOTSTRAP and PORT, and must listen on loopback and
produce with acks=all. Its figure is its own CPU time and that of the broker behind it.
"""

import argparse
import json
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPConnection
from pathlib import Path

from harness import Cluster, Process, ports
from measure import orders

CONNECTIONS = 16
RECORDS_PER_REQUEST = (1, 100)
HEADERS = {"Content-Type": "application/vnd.kafka.json.v2+json", "Accept": "application/vnd.kafka.v2+json"}


def send(port: int, topic: str, records: int, seconds: float) -> int:
    """Returns the number of acknowledged records."""
    body = json.dumps({"records": [{"key": order["customer"], "value": order} for order in orders(records)]}).encode()
    end = time.monotonic() + seconds

    def on_one_connection(_: int) -> int:
        connection, count = HTTPConnection("127.0.0.1", port, timeout=120), 0
        while time.monotonic() < end:
            connection.request("POST", f"/topics/{topic}", body, HEADERS)
            response = connection.getresponse()
            answer = json.load(response)
            assert response.status == 200 and all(one["offset"] >= 0 for one in answer["offsets"]), answer
            count += len(answer["offsets"])
        connection.close()
        return count

    with ThreadPoolExecutor(CONNECTIONS) as pool:
        return sum(pool.map(on_one_connection, range(CONNECTIONS)))


def micros_per_record(cluster: Cluster, servers: list[Process], port: int, records: int, seconds: float) -> float:
    topic = f"orders-{port}-{records}"
    cluster.create_topic(topic, 3)
    warm = send(port, topic, records, 2 * seconds)  # a JVM compiles its code meanwhile

    before = sum(server.cpu_seconds() for server in servers)
    count = send(port, topic, records, seconds)
    spent = sum(server.cpu_seconds() for server in servers) - before

    assert cluster.count(topic) == warm + count
    return spent / count * 1e6


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--peer", help="the command of a REST proxy, in one process")
    parser.add_argument("--seconds", type=float, default=10, help="the length of each run")
    options = parser.parse_args()

    with tempfile.TemporaryDirectory(prefix="klamm-bench-") as folder:
        cluster = Cluster(Path(folder, "cluster"), settings={"klamm.http.produce.enable": True}, registry=True)
        [broker], [port] = cluster.nodes, ports(1)
        variables = {"BOOTSTRAP": cluster.bootstrap, "PORT": port}
        peer = Process(["sh", "-c", f"exec {options.peer}"], Path(folder, "peer.log"), variables)
        try:
            cluster.start()
            own_port = int(cluster.registry.rsplit(":")[-1])
            ours = [micros_per_record(cluster, [broker], own_port, n, options.seconds) for n in RECORDS_PER_REQUEST]
            theirs = []
            if options.peer:
                peer.start().wait_for_port(port)
                both = [broker, peer]
                theirs = [micros_per_record(cluster, both, port, n, options.seconds) for n in RECORDS_PER_REQUEST]
        finally:
            peer.kill()
            cluster.kill()

    print("| CPU time per record, µs | Klamm | Peer and broker | Aim: half |\n|---|---|---|---|")
    for index, records in enumerate(RECORDS_PER_REQUEST):
        comparison = f"{theirs[index]:.1f} | {'yes' if ours[index] <= theirs[index] / 2 else 'no'}" if theirs else " | "
        print(f"| {records} in a request | {ours[index]:.1f} | {comparison} |")


if __name__ == "__main__":
    main()
