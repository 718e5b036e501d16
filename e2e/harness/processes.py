"""Processes of a test, their ports, and waiting."""

import json
import os
import signal
import socket
import subprocess
import time
import traceback
import urllib.error
import urllib.request
from pathlib import Path

# Without the variable, the programs are those on the PATH.
PROGRAMS = Path(os.environ.get("KLAMM_PROGRAMS", ""))
LAUNCHER = os.environ.get("LAUNCHER", PROGRAMS / "launch-broker")
DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))
RUNNING = []


def launcher(*words, env=None):
    """Runs `launch-broker` and returns its output."""
    variables = os.environ | {name: str(value) for name, value in (env or {}).items()}
    return subprocess.check_output([LAUNCHER, *map(str, words)], text=True, env=variables)


def ports(count):
    """Unused ports of loopback, which no other test gets."""
    return [int(port) for port in launcher("ports", count).split()]


def eventually(what, condition, seconds=120, pause=0.1):
    """Returns the first true result. A failed assertion or connection counts as false. The limit only ends a hang."""
    deadline = time.monotonic() + seconds
    while True:
        try:
            if last := condition():
                return last
        except (AssertionError, OSError) as error:
            # pytest explains a bare assertion only in the file of a test.
            last = str(error) or traceback.extract_tb(error.__traceback__)[-1].line
        assert time.monotonic() < deadline, f"not after {seconds} s: {what}; last: {str(last)[:2000]}"
        time.sleep(pause)


def http(method, url, body=None, headers=None):
    """Returns the status and the body, as JSON if it is that."""
    data = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
    request = urllib.request.Request(url, data, {"Content-Type": "application/json"} | (headers or {}), method=method)
    try:
        response = DIRECT.open(request, timeout=120)
    except urllib.error.HTTPError as refused:
        response = refused
    with response:
        text = response.read().decode(errors="replace")
    try:
        return response.status, json.loads(text)
    except ValueError:
        return response.status, text


def stat(pid):
    """The fields after the name of the program."""
    return Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()


def cpu_seconds(pid):
    fields = stat(pid)
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def resident_mib(pid, field):
    return int(Path(f"/proc/{pid}/status").read_text().split(f"{field}:")[1].split()[0]) / 1024


class Process:
    """A program that can be started again. It ends with the test's process, also if that is killed."""

    def __init__(self, command, log, env=None, cwd=None):
        self.command, self.log, self.env, self.cwd, self.child = command, Path(log), env or {}, cwd, None

    def start(self):
        assert not self.is_running()
        env = os.environ | {name: str(value) for name, value in self.env.items()}
        command = ["setpriv", "--pdeathsig=KILL", *map(str, self.command)]
        with open(self.log, "ab") as log:
            options = {"stdin": subprocess.DEVNULL, "stdout": log, "stderr": log, "start_new_session": True}
            self.child = subprocess.Popen(command, env=env, cwd=self.cwd, **options)
        RUNNING.append(self)
        return self

    def is_running(self):
        return self.child is not None and self.child.poll() is None

    def output(self):
        return self.log.read_text(errors="replace")

    def wait_until(self, what, condition, seconds=300):
        def while_it_runs():
            if not self.is_running():
                raise RuntimeError(f"the program has ended before {what}:\n{self.output()[-3000:]}")
            return condition()

        return eventually(what, while_it_runs, seconds)

    def wait_for_port(self, port, seconds=300):
        address = ("127.0.0.1", port)
        self.wait_until(f"port {port} is open", lambda: socket.create_connection(address).close() is None, seconds)

    def signal(self, number):
        if self.is_running():
            os.killpg(self.child.pid, number)

    def stop(self):
        """Stops it cleanly, and returns its exit code."""
        self.child.terminate()
        return self.wait()

    def wait(self):
        return self.child and self.child.wait(120)

    def kill(self):
        self.signal(signal.SIGKILL)
        if self.child:
            self.child.wait()

    def children(self):
        lists = Path(f"/proc/{self.child.pid}/task").glob("*/children")
        return [int(pid) for file in lists for pid in file.read_text().split()]

    def cpu_seconds(self):
        return cpu_seconds(self.child.pid)

    def resident_mib(self, field="VmRSS"):
        return resident_mib(self.child.pid, field)
