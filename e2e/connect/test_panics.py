"""The reaction to a panic depends on the build, so the long tests run this file with release programs too."""

import signal

from harness import Cluster, Process, Worker, eventually
from test_worker import append, await_states, expected, read, sink, source

BACKGROUND = {"KLAMM_TEST_PANIC": "background"}


def test_a_panic_in_a_task_fails_that_task_alone(tmp_path, cluster):
    given, copy = tmp_path / "in.txt", tmp_path / "out.txt"
    cluster.create_topic("lines")
    append(given, range(10))
    connectors = [source(given), sink(copy), sink(tmp_path / "never.txt", name="broken")]
    worker = Worker(tmp_path, cluster, connectors, env={"KLAMM_TEST_PANIC": "task of broken"}).start()

    status = await_states(worker, "broken", "RUNNING", "FAILED")
    assert "panicked" in status["tasks"][0]["trace"]

    append(given, range(10, 20))
    eventually("the other connectors go on", lambda: read(copy) == expected(20))
    assert worker.call("DELETE", "/connectors/broken")[0] == 204
    assert worker.stop() == 0


def check_aborts(process):
    Process.start(process)
    assert process.child.wait(120) == -signal.SIGABRT
    assert "KLAMM_TEST_PANIC names background" in process.output()


def test_a_panic_outside_of_all_tasks_ends_the_worker(tmp_path, cluster):
    check_aborts(Worker(tmp_path, cluster, env=BACKGROUND))


def test_a_panic_on_any_thread_ends_the_broker(tmp_path):
    check_aborts(Cluster(tmp_path, env=BACKGROUND).nodes[0])
