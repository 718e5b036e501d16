"""Broker processes, and the CPU time and memory that they use."""
import os
import re
import resource
import shutil
import signal
import subprocess
import sys
import time

from wire import Client

TICK = os.sysconf("SC_CLK_TCK")


def poll(condition, limit_s=120, step_s=0.003):
    """Polls until a condition holds and returns the seconds. Connection errors and failed assertions count as false."""
    began = time.monotonic()
    while time.monotonic() - began < limit_s:
        try:
            if condition():
                return time.monotonic() - began
        except (OSError, AssertionError, KeyError):
            pass
        time.sleep(step_s)
    raise TimeoutError(f"the condition does not hold after {limit_s} s")


def _stat(pid):
    with open(f"/proc/{pid}/stat") as file:
        return file.read().rsplit(")", 1)[1].split()


def cpu_s(pid):
    fields = _stat(pid)
    return (int(fields[11]) + int(fields[12])) / TICK


def own_cpu_s():
    """Returns the CPU time of this program and of the load tools that have ended."""
    return sum(sum(resource.getrusage(who)[:2]) for who in (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN))


def others_cpu_s(broker_pids):
    """Returns the CPU time of all processes except for the brokers, this program and its children. It includes kernel threads."""
    total, me = 0, os.getpid()
    for pid in filter(str.isdigit, os.listdir("/proc")):
        try:
            fields = _stat(pid)
        except OSError:
            continue
        if int(pid) not in (*broker_pids, me, 1) and int(fields[1]) != me:
            total += sum(map(int, fields[11:15])) / TICK
    return total


def stolen_cpu_s():
    """Returns the time for which the cores of a virtual machine have waited for their host."""
    with open("/proc/stat") as file:
        return int(file.readline().split()[8]) / TICK


def wait_until_quiet(limit_s):
    """Waits until other processes have been idle for 2 s. Prints a warning at the limit."""
    end = time.monotonic() + limit_s
    while time.monotonic() < end:
        before = others_cpu_s([])
        time.sleep(2)
        if others_cpu_s([]) - before < 0.3:
            return
    print("   other processes use the CPU: the results are less exact", file=sys.stderr)


def congestion_control():
    with open("/proc/sys/net/ipv4/tcp_congestion_control") as file:
        return file.read().strip()


class Broker:
    """A broker in its own folder, controlled by a script in brokers/. `port` is the client port of the first node in its cluster."""

    def __init__(self, name, script, port, folder, node=1, nodes=1):
        self.name, self.script, self.folder, self.nodes, self.pid = name, script, folder, nodes, None
        self.port = port + 2 * (node - 1)
        self.environment = os.environ | {"PORT": str(port), "NODE": str(node), "NODES": str(nodes), "PROPERTIES": ""}

    def _run(self, *words):
        command = [self.script, *words]
        return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True, env=self.environment).stdout.strip()

    def version(self):
        return self._run("version")

    def format(self):
        self.kill()
        shutil.rmtree(self.folder, ignore_errors=True)
        os.makedirs(self.folder)
        self._run("format", self.folder)

    def start(self):
        self.pid = int(self._run("start", self.folder).split()[-1])

    def fresh(self, *settings):
        """Formats and starts the broker with additional lines of settings, and waits until it answers."""
        self.environment["PROPERTIES"] = "\n".join(settings)
        self.format()
        self.environment["PROPERTIES"] = ""
        self.start()
        self.wait_up()

    def _alive(self):
        try:
            return _stat(self.pid)[0] != "Z" or len(os.listdir(f"/proc/{self.pid}/task")) > 1
        except OSError:
            return False

    def send(self, which):
        os.kill(self.pid, which)

    def stop(self, how=signal.SIGTERM):
        """Stops the process and returns the seconds until it has ended."""
        began = time.monotonic()
        self.send(how)
        self.wait_gone()
        return time.monotonic() - began

    def wait_gone(self):
        while self._alive():
            time.sleep(0.002)
        self.pid = None

    def kill(self):
        if self.pid and self._alive():
            self.stop(signal.SIGKILL)

    def pids(self):
        return [self.pid] if self.pid else []

    def cpu_s(self):
        return sum(map(cpu_s, self.pids()))

    def memory_mib(self):
        with open(f"/proc/{self.pid}/status") as file:
            return int(re.search(r"VmRSS:\s+(\d+)", file.read())[1]) / 1024

    def bootstrap(self):
        return f"127.0.0.1:{self.port}"

    def ask(self, request, timeout=10):
        with Client(self.port, timeout) as client:
            return request(client)

    def wait_up(self):
        return poll(lambda: self.ask(lambda client: client.metadata([])[0] == self.nodes, 2))

    def wait_leaders(self, topic, partitions):
        """Waits until every partition has a leader."""
        def led(client):
            error, found = client.metadata([topic])[1][topic]
            return error == 0 and len(found) == partitions and all(e == 0 and leader >= 0 for e, _, leader, _, _ in found)
        return poll(lambda: self.ask(led))

    def create(self, topic, partitions, settings=None):
        error = self.ask(lambda client: client.create(topic, partitions, settings=settings), 60)
        assert error == 0, f"creating {topic} failed with error {error}"
        self.wait_leaders(topic, partitions)

    def delete(self, topic):
        self.ask(lambda client: client.delete(topic), 30)


class Meter:
    """Measures the CPU time until `stop`."""

    def __init__(self, broker):
        self.broker = broker
        self.before = self._now()

    def _now(self):
        return time.monotonic(), self.broker.cpu_s(), own_cpu_s(), others_cpu_s(self.broker.pids()), stolen_cpu_s()

    def stop(self):
        names = ("wall_s", "broker_s", "client_s", "others_s", "stolen_s")
        return {name: after - before for name, before, after in zip(names, self.before, self._now())}
