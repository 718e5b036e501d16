"""`cargo xtask bench console`: the aims of the console. The argument is the program `klamm`."""
import base64
import json
import os
import random
import re
import socket
import statistics
import subprocess
import sys
import tempfile
import time
import urllib.request
from pathlib import Path

DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))
SEARCHED_BYTES = 1_000_000_000
LOADS = 20
MANY_TOPICS = 1000
PAGES_OF_MANY = ["/flow", "/flow?more=on", "/topics?sort=size", "/topics?sort=traffic", "/topics/small"]
PAGES = ["/", "/topics", "/topics/small", "/topics/small/settings", "/topics/small/records", "/topics/large/records",
         "/topics/large/records?from=oldest", "/topics/large/record?partition=0&offset=7", "/groups", "/groups/readers",
         "/schemas", "/transactions", "/users", "/quotas", "/flow", "/flow?more=on", "/flow?focus=topic:small",
         "/topics?sort=size", "/topics?sort=traffic", "/groups?sort=lag", "/topics/small/empty"]


def free_port() -> int:
    """A port with those that `klamm up` derives from it free."""
    while True:
        first = random.randrange(20_000, 30_000)
        try:
            for offset in (0, 1, 2, 100, 101, 200, 201):
                socket.create_server(("127.0.0.1", first + offset)).close()
            return first
        except OSError:
            continue


def get(url: str, form: str | None = None) -> bytes:
    with DIRECT.open(url, form.encode() if form else None, timeout=600) as response:
        return bytes(response.read())


def fill(command: list[str], size: int) -> None:
    """Produces orders in JSON of `size` bytes."""
    notes = (base64.b64encode(os.urandom(size)).decode()[:size - 40] for _ in range(2_000_000 // size))
    lines = "".join(json.dumps({"order": 1_000_000 + at, "note": note}) + "\n" for at, note in enumerate(notes))
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL) as producer:
        assert producer.stdin
        for _ in range(SEARCHED_BYTES // len(lines)):
            producer.stdin.write(lines.encode())
    assert producer.returncode == 0


def page_ms(url: str) -> float:
    times = []
    for _ in range(LOADS):
        began = time.perf_counter()
        get(url)
        times.append(1000 * (time.perf_counter() - began))
    return statistics.median(times)


def search_mb_s(url: str, topic: str) -> float:
    began = time.perf_counter()
    events = get(f"{url}/topics/{topic}/records/stream?search=not+in+any+record").decode()
    seconds = time.perf_counter() - began
    [*_, (amount, unit)] = re.findall(r"\(([\d.]+) (MiB|GiB)\)\. The search is complete", events)
    return float(amount) * (2**20 if unit == "MiB" else 2**30) / 1e6 / seconds


def memory_mib(pid: str, field: str) -> float:
    return int(re.findall(rf"{field}:\s+(\d+)", Path(f"/proc/{pid}/status").read_text())[0]) / 1024


def with_many_topics(url: str) -> list[tuple[str, str, str, bool]]:
    for index in range(MANY_TOPICS):
        get(f"{url}/topics", f"name=tenant-{index}&partitions=1&replicas=1")
    get(f"{url}/topics?sort=traffic")  # the first load waits a second for its rates

    ms, slowest = max((page_ms(url + page), page) for page in PAGES_OF_MANY)
    size, largest = max((len(get(url + page)), page) for page in PAGES_OF_MANY)
    return [
        (f"slowest page with {MANY_TOPICS:,} topics", f"{ms:.1f} ms (`{slowest}`)", "100 ms", ms <= 100),
        (f"largest page with {MANY_TOPICS:,} topics", f"{size / 1000:.0f} KB (`{largest}`)", "100 KB", size <= 100_000),
    ]


def measure(klamm: list[str], url: str, pid: str) -> list[tuple[str, str, str, bool]]:
    for topic, size in {"small": 200, "large": 1024}.items():
        get(f"{url}/topics", f"name={topic}&partitions=12&replicas=1")
        fill([*klamm, "produce", topic], size)
    subprocess.run([*klamm, "consume", "small", "--group", "readers", "--from-beginning", "--max", "1000"],
                   check=True, stdout=subprocess.DEVNULL)
    ms, slowest = max((page_ms(url + page), page) for page in PAGES)
    size, largest = max((len(get(url + page)), page) for page in PAGES)
    size += sum(len(get(f"{url}/assets/{name}")) for name in ("console.css", "console.js", "icon.svg"))
    after_pages, own = memory_mib(pid, "VmRSS"), memory_mib(pid, "RssAnon")
    speeds = {size: search_mb_s(url, topic) for topic, size in {"small": 200, "large": 1024}.items()}
    peak = memory_mib(pid, "VmHWM")
    return [
        (f"slowest of {len(PAGES)} pages, median of {LOADS} loads", f"{ms:.1f} ms (`{slowest}`)", "100 ms", ms <= 100),
        ("largest page, with style and script", f"{size / 1000:.0f} KB (`{largest}`)", "100 KB", size <= 100_000),
        ("memory after the pages", f"{after_pages:.1f} MiB, {own:.1f} MiB without the program's file", "30 MiB",
         after_pages <= 30),
        ("memory at its peak, with the searches", f"{peak:.1f} MiB", "30 MiB", peak <= 30),
        *((f"search in 1 GB of records of {size} B", f"{speed:.0f} MB/s", "300 MB/s", speed >= 300)
          for size, speed in speeds.items()),
        *with_many_topics(url),
    ]


def main() -> None:
    klamm, port = [os.path.abspath(sys.argv[1])], free_port()
    os.environ["KLAMM_BOOTSTRAP"] = f"localhost:{port}"
    spec = {"pools": [{"name": "brokers", "replicas": 3, "storage": {"size": "4Gi"}}],
            "listeners": [{"name": "clients", "port": port}]}
    with tempfile.TemporaryDirectory() as folder:
        file, data = Path(folder, "cluster.yaml"), f"{folder}/data"
        file.write_text(json.dumps({"apiVersion": "klamm.dev/v1alpha1", "kind": "Cluster",
                                    "metadata": {"name": "bench"}, "spec": spec}))
        options = ["--data", data, "--registry-port", str(port + 1), "--console-port", str(port + 2)]
        try:
            subprocess.run([*klamm, "up", "--detach", "-f", file, *options], check=True, stdout=subprocess.DEVNULL)
            pid = Path(data, "bench/console.pid").read_text().split()[0]
            rows = measure(klamm, f"http://localhost:{port + 2}", pid)
        finally:
            subprocess.run([*klamm, "down", "--data", data], check=True, stdout=subprocess.DEVNULL)
    print("| Console, with three brokers | Klamm | Aim | Met |\n|---|---|---|---|")
    for what, figure, aim, is_met in rows:
        print(f"| {what} | {figure} | {aim} | {'yes' if is_met else 'no'} |")


if __name__ == "__main__":
    main()
