"""A temporary cluster ends with its owner. conftest.py checks that nothing is left after each test."""

import json
import os
import shutil
import signal
import subprocess
import sys
from subprocess import DEVNULL, PIPE, Popen

import pytest
from harness.processes import eventually
from klamm import Cluster
from leftovers import leftovers, processes

UP = ["klamm", "up", "--temporary", "-o", "json"]
TEST = 'klamm topics list >&2; echo {}; exec tail -f "$KLAMM_UP_DATA/owner.lock" >/dev/null'
RUN = ["klamm", "run", "--", "sh", "-c", TEST]
PORTS = ["--port=0", "--registry-port=0", "--console-port=0", "--connect-port=0"]


def reset_hangup():
    """Under `nohup`, a child inherits that SIGHUP is ignored."""
    signal.signal(signal.SIGHUP, signal.SIG_DFL)


def ready(command, stdin=PIPE):
    process = Popen(command, stdin=stdin, stdout=PIPE, start_new_session=True, preexec_fn=reset_hangup)
    return process, json.loads(process.stdout.readline())


def wait_until_gone(directory):
    eventually("no process or file is left", lambda: not leftovers(directory), 60)


def test_it_ends_with_its_input_and_prints_one_line(temporary):
    process, _ = ready(UP)

    assert len(processes(temporary)) == 2, "the supervisor and one broker"
    assert process.communicate(timeout=60)[0] == b""
    assert process.returncode == 0


def test_it_says_that_its_input_was_closed():
    result = subprocess.run(UP, input="", capture_output=True, text=True, check=True)

    assert "the pipe on its standard input is closed" in result.stderr


@pytest.mark.parametrize("script", ['"$@" &', '(while kill -0 $$; do sleep 0.01; done; exec "$@") &'])
def test_it_ends_if_its_parent_has_ended_first(temporary, script):
    shell = Popen(["sh", "-c", script, "sh", *UP], stdin=DEVNULL, stderr=PIPE, text=True, start_new_session=True)
    shell.wait()

    assert "because its parent process has" in shell.communicate(timeout=60)[1]
    wait_until_gone(temporary)


def test_without_a_pipe_it_ends_with_its_parent(temporary):
    shell, cluster = ready(["sh", "-c", '"$@" & wait', "sh", *UP], DEVNULL)
    subprocess.run(["klamm", "topics", "create", "alive", "-b", cluster["bootstrap_servers"]], check=True)

    shell.kill()
    wait_until_gone(temporary)


@pytest.mark.parametrize("command", [UP, RUN], ids=["up", "run"])
@pytest.mark.parametrize("send", [os.kill, os.killpg], ids=["klamm", "group"])
@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGTERM, signal.SIGINT, signal.SIGHUP])
def test_a_signal_leaves_nothing(temporary, command, send, number):
    process, _ = ready(command)
    assert leftovers(temporary)

    send(process.pid, number)
    process.wait(60)
    wait_until_gone(temporary)


@pytest.mark.parametrize(
    ("number", "trap"),
    [(signal.SIGKILL, ""), (signal.SIGHUP, ""), (signal.SIGTERM, ""), (signal.SIGTERM, "trap '' TERM;")],
)
def test_a_signal_ends_the_descendants_of_the_command(temporary, number, trap):
    process, _ = ready(["klamm", "run", "--", "sh", "-c", f"( ({trap} {TEST}); true); true"])
    eventually("the grandchild runs", lambda: processes(f"tail.*{temporary}"))

    process.send_signal(number)
    process.wait(60)
    wait_until_gone(temporary)


def test_a_daemon_outlives_a_normal_exit():
    process, _ = ready(["klamm", "run", "--", "sh", "-c", "exec 3<&0; cat <&3 & echo {}"])

    assert process.wait(60) == 0
    assert process.communicate(b"alive", timeout=60)[0] == b"alive"


def test_it_survives_a_ctrl_c_that_python_handles():
    script = """
import klamm, os, signal
signal.signal(signal.SIGINT, lambda *_: None)
with klamm.Cluster() as cluster:
    os.killpg(0, signal.SIGINT)
    cluster.stop_broker()
    cluster.start_broker()
"""
    subprocess.run([sys.executable, "-c", script], start_new_session=True, check=True)


def test_a_kill_during_the_start_leaves_nothing(temporary):
    process = Popen([*UP, "--brokers=3"], stdin=PIPE, stdout=PIPE)
    eventually("a broker has files", lambda: list(temporary.glob("*/*/broker-0")))

    process.kill()
    wait_until_gone(temporary)


def test_a_killed_supervisor_is_an_error(temporary):
    process, _ = ready(UP)
    [supervisor] = processes(f"supervise.*{temporary}")

    os.kill(supervisor, signal.SIGKILL)
    assert process.wait(60) == 1


def test_the_next_cluster_deletes_the_files_of_a_killed_process_tree(temporary):
    with Cluster() as neighbour:
        process, cluster = ready(UP)
        tree = [process.pid, *processes(cluster["data_dir"])]
        for number in (signal.SIGSTOP, signal.SIGKILL):
            for pid in reversed(tree):
                os.kill(pid, number)
        process.wait()
        assert os.path.exists(cluster["data_dir"])

        Cluster().close()
        assert list(temporary.iterdir()) == [neighbour.data_dir]


@pytest.mark.parametrize(("script", "code"), [("true", 0), ("exit 7", 7), ("kill -9 $$", 137), ("klamm down", 0)])
def test_run_returns_the_exit_code(script, code):
    assert subprocess.run(["klamm", "run", "--", "sh", "-c", script]).returncode == code


def test_run_names_a_missing_command():
    result = subprocess.run(["klamm", "run", "--", "no-such-command"], capture_output=True, text=True)

    assert result.returncode == 127
    assert "cannot start no-such-command" in result.stderr


def test_a_killed_foreground_cluster_stops_and_keeps_its_data(tmp_path):
    data = tmp_path / "kept"
    process, cluster = ready(["klamm", "up", "--brokers=1", f"--data={data}", "-o", "json", *PORTS])
    assert cluster["console_url"] and cluster["bootstrap_servers"] != "localhost:9092"

    again = subprocess.check_output(["klamm", "up", f"--data={data}", "-o", "json", *PORTS])
    assert json.loads(again) == cluster

    process.kill()
    eventually("its processes have ended", lambda: not processes(data))
    assert list(data.glob("*/broker-0/data/meta.properties"))


def test_a_detached_cluster_ends_when_its_directory_is_deleted(tmp_path):
    data = tmp_path / "deleted"
    subprocess.run(["klamm", "up", "-d", "--brokers=1", f"--data={data}", *PORTS], check=True)
    [supervisor] = processes(f"supervise.*{data}")
    children = subprocess.check_output(["pgrep", "--parent", str(supervisor)]).split()
    assert len(children) == 3, "the broker, the console and the worker"

    shutil.rmtree(data, ignore_errors=True)  # the broker may create a file meanwhile
    eventually("its processes have ended", lambda: {supervisor, *map(int, children)}.isdisjoint(processes("klamm")), 30)


def test_a_new_cluster_gets_the_port_of_one_that_was_just_deleted(tmp_path):
    data = tmp_path / "deleted"
    up = ["klamm", "up", "-d", "--brokers=1", f"--data={data}", "--no-registry", "--no-console", "-ojson"]
    address = json.loads(subprocess.check_output([*up, "--port=0"]))["bootstrap_servers"]

    shutil.rmtree(data, ignore_errors=True)
    again = json.loads(subprocess.check_output([*up, f"--port={address.rpartition(':')[2]}"]))
    subprocess.run(["klamm", "down", f"--data={data}"], check=True)

    assert again["bootstrap_servers"] == address


def test_a_comma_in_the_directory_is_refused(tmp_path, monkeypatch):
    (tmp_path / "a,b").mkdir()
    monkeypatch.setenv("TMPDIR", str(tmp_path / "a,b"))

    for arguments in (["run", "true"], ["up", "-d", "--data=a,b", *PORTS]):
        result = subprocess.run(["klamm", *arguments], capture_output=True, text=True)
        assert result.returncode == 1 and "contains a comma" in result.stderr
        assert leftovers(tmp_path / "a,b") == []
