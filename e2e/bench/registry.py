"""`cargo xtask bench registry`: the four aims of the schema registry. Apicurio Registry is the peer for look-ups."""
import argparse
import contextlib
import json
import os
import random
import re
import socket
import statistics
import struct
import subprocess
import tempfile
import time
import urllib.request
import zipfile
from pathlib import Path

from machine import Broker, cpu_s, poll, unused_ports
from wire import Client, crc32c

CONNECTIONS = 8
LOOKED_UP = 200
APICURIO_API = "/apis/ccompat/v6"
DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def schema(number):
    """An Avro record of about 450 bytes."""
    fields = [{"name": f"field_{index}", "type": ["null", "string"], "default": None} for index in range(6)]
    return json.dumps({"type": "record", "name": f"Order{number}", "fields": fields}, separators=(",", ":"))


def ask(url, body=None):
    headers = {"Content-Type": "application/vnd.schemaregistry.v1+json"}
    with DIRECT.open(urllib.request.Request(url, body and json.dumps(body).encode(), headers), timeout=120) as response:
        return json.load(response)


def look_up(port, prefix, ids, seconds):
    """Gets schemas by id, with one request at a time on each connection. Returns their number."""
    sockets = [socket.create_connection(("127.0.0.1", port)) for _ in range(CONNECTIONS)]
    requests = [f"GET {prefix}/schemas/ids/{id} HTTP/1.1\r\nhost: a\r\n\r\n".encode() for id in ids]
    count, end = 0, time.monotonic() + seconds
    while time.monotonic() < end:
        for one in sockets:
            one.sendall(requests[count % len(requests)])
            count += 1
        for one in sockets:
            response = b""
            while not response.endswith((b'"}', b"]}", b"0\r\n\r\n")):
                piece = one.recv(65536)
                assert piece, f"the server has closed the connection after {response!r}"
                response += piece
            assert response.startswith(b"HTTP/1.1 200") and b"field_5" in response, response
    for one in sockets:
        one.close()
    return count


def look_ups_per_cpu_s(pid, port, prefix, seconds):
    url = f"http://127.0.0.1:{port}{prefix}"
    ids = [ask(f"{url}/subjects/s{at}-value/versions", {"schema": schema(at)})["id"] for at in range(LOOKED_UP)]
    look_up(port, prefix, ids, 3 * seconds)  # the JVM compiles its code meanwhile
    before = cpu_s(pid)
    return look_up(port, prefix, ids, seconds) / (cpu_s(pid) - before)


@contextlib.contextmanager
def apicurio(folder, port):
    zipfile.ZipFile(os.environ["APICURIO"]).extractall(folder)
    [jar] = Path(folder).glob("*-runner.jar")
    options = [f"-Dquarkus.http.{one}" for one in ("host=127.0.0.1", f"port={port}", "access-log.enabled=false")]
    with open(f"{folder}/apicurio.log", "w") as log:
        process = subprocess.Popen(["java", *options, "-jar", jar], stdout=log, stderr=log, cwd=folder)
    try:
        poll(lambda: ask(f"http://127.0.0.1:{port}{APICURIO_API}/subjects") == [], 300, 0.2)
        yield process.pid
    finally:
        process.kill()
        process.wait()


def varint(number):
    number, encoded = (number << 1) ^ (number >> 63), b""
    while number > 127:
        number, encoded = number >> 7, encoded + bytes([number & 127 | 128])
    return encoded + bytes([number])


def batch_of(values):
    records = (b"\0\0" + varint(at) + varint(-1) + varint(len(one)) + one + b"\0" for at, one in enumerate(values))
    now = int(time.time() * 1000)
    body = struct.pack(">hiqqqhii", 0, len(values) - 1, now, now, -1, -1, -1, len(values))
    body += b"".join(varint(len(record)) + record for record in records)
    return struct.pack(">qiibI", 0, len(body) + 9, -1, 2, crc32c(body)) + body


def cost_of_ids(broker, url, record_bytes, seconds):
    """Produces the same batches of 16 KiB to a topic without and one with the contract, in turns.

    Returns the medians of the contract's additional time for the producer and CPU time for the broker, in percent.
    """
    topics = f"free-{record_bytes}", f"checked-{record_bytes}"
    for topic, validation in zip(topics, ["none", "id"], strict=True):
        settings = {"klamm.schema.validation": validation, "retention.bytes": "1", "segment.bytes": "33554432"}
        broker.create(topic, 4, settings)
    prefix = struct.pack(">bi", 0, ask(f"{url}/subjects/{topics[1]}-value/versions", {"schema": '"bytes"'})["id"])
    batch = batch_of([prefix + random.randbytes(record_bytes - 5) for _ in range(16384 // record_bytes)])

    def run_time_s():
        tasks = Path(f"/proc/{broker.pid}/task").glob("*/schedstat")
        return sum(int(task.read_text().split()[0]) for task in tasks) / 1e9

    def turn(client, topic):
        began, before = time.monotonic(), run_time_s()
        for _ in range(200):
            assert set(client.produce(topic, range(4), batch).values()) == {0}
        return time.monotonic() - began, run_time_s() - before
    ratios, end = [], time.monotonic() + seconds
    with Client(broker.port, 60) as client:
        while time.monotonic() < end:
            turns = {topic: turn(client, topic) for topic in random.sample(topics, 2)}
            ratios.append([checked / free for free, checked in zip(*(turns[one] for one in topics), strict=True)])
    return [100 * (statistics.median(column) - 1) for column in zip(*ratios, strict=True)]


def load_s(broker, setting, url, count):
    """Returns the time from the start of a broker's process until it serves the last of `count` schemas."""
    broker.fresh()
    broker.create("_schemas", 1, {"cleanup.policy": "compact"})

    def line(id):
        subject, version = f"s{id % (count // 5)}-value", 1 + (id - 1) // (count // 5)
        key = {"keytype": "SCHEMA", "subject": subject, "version": version, "magic": 1}
        value = {"subject": subject, "version": version, "id": id, "schema": schema(id), "deleted": False}
        return f"{json.dumps(key)}\t{json.dumps(value)}\n"
    # each schema has a batch of its own, as after its registration
    command = ["kcat", "-P", "-b", broker.bootstrap(), "-t", "_schemas", "-K", "\t", "-X", "batch.num.messages=1"]
    subprocess.run(command, input="".join(map(line, range(1, count + 1))), text=True, check=True)
    broker.stop()
    with open(f"{broker.folder}/broker.properties", "a") as file:
        file.write(f"{setting}\n")
    began = time.monotonic()
    broker.start()
    poll(lambda: f"Order{count}" in ask(f"{url}/schemas/ids/{count}")["schema"])
    return time.monotonic() - began


def idle_mib(broker, *settings):
    def once():
        broker.fresh(*settings)
        time.sleep(2)  # the allocator returns the memory of the start
        return broker.memory_mib()
    return statistics.median(once() for _ in range(3))


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--quick", action="store_true", help="shorter runs")
    seconds = 3 if parser.parse_args().quick else 15
    *ports, port = unused_ports(3)
    setting, url = f"klamm.registry.listener=127.0.0.1:{port}", f"http://127.0.0.1:{port}"
    with tempfile.TemporaryDirectory(prefix="klamm-bench-") as folder:
        broker = Broker("Klamm", ports, f"{folder}/klamm")
        try:
            memory = [idle_mib(broker), idle_mib(broker, setting)]
            if baseline := os.environ.get("KLAMM_BASELINE"):
                program, broker.program = broker.program, baseline
                memory[0], broker.program = idle_mib(broker), program
            load, loaded_mib = load_s(broker, setting, url, 100_000), broker.memory_mib()
            broker.fresh(setting, "log.retention.check.interval.ms=500")
            poll(lambda: ask(f"{url}/subjects") == [])
            ours = look_ups_per_cpu_s(broker.pid, port, "", seconds)
            costs = {size: cost_of_ids(broker, url, size, seconds) for size in (100, 1024)}
        finally:
            broker.kill()
        with apicurio(f"{folder}/apicurio", port) as pid:
            theirs = look_ups_per_cpu_s(pid, port, APICURIO_API, seconds)
            their_mib = int(re.search(r"VmRSS:\s+(\d+)", Path(f"/proc/{pid}/status").read_text())[1]) / 1024
    rows = [
        ("look-ups by id per CPU second", f"{ours:,.0f}; Apicurio {theirs:,.0f} with {their_mib:.0f} MiB",
         "ten times Apicurio's", ours >= 10 * theirs),
        ("start until 100,000 schemas are served", f"{load:.2f} s, with {loaded_mib:.0f} MiB", "2 s", load <= 2),
        ("memory when idle", f"{memory[1]:.1f} MiB; {'baseline' if baseline else 'without it'} {memory[0]:.1f} MiB",
         "2 MiB more", memory[1] - memory[0] <= 2),
        *((f"cost of `id` for {size} B records", f"{producer:+.1f} % time of the producer, {cpu:+.1f} % CPU time "
           "of the broker", "5 % of the producer's time", producer < 5) for size, (producer, cpu) in costs.items()),
    ]
    print("| Schema registry | Klamm | Aim | Met |\n|---|---|---|---|")
    for what, figure, aim, is_met in rows:
        print(f"| {what} | {figure} | {aim} | {'yes' if is_met else 'no'} |")


if __name__ == "__main__":
    main()
