"""Framework of the Python checks: they run in order and print TAP. Usage: `PROGRAM HOST:PORT klamm|kafka`."""
import sys
import threading
import time
import traceback
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2]))  # for e2e/harness

BOOTSTRAP, TARGET = (sys.argv + ["127.0.0.1:9092", "klamm"][len(sys.argv) - 1:])[1:3]
# A check that has not ended after this time hangs.
LIMIT_S = 90
_checks = []


def check(name):
    def add(body):
        _checks.append((name, body))
        return body
    return add


def eventually(what, condition):
    end = time.monotonic() + LIMIT_S - 5
    while time.monotonic() < end:
        if condition():
            return
        time.sleep(0.01)
    raise AssertionError(f"does not hold after {LIMIT_S - 5} s: {what}")


def expect(expected, actual, what=""):
    assert expected == actual, f"{what}: expected {expected!r}, got {actual!r}"


def fails(call, *words):
    """Checks that the call raises an error that contains one of these words."""
    try:
        answer = call()
    except Exception as error:
        text = f"{type(error).__name__} {error!r}"
        assert any(word in text for word in words), f"expected one of {words}, got {text}"
        return error
    raise AssertionError(f"expected one of {words}, got {answer!r}")


def _run(body, outcome):
    try:
        body()
        outcome.append(None)
    except BaseException:
        outcome.append(traceback.format_exc())


def run_all(stop_at_failure=False):
    print(f"1..{len(_checks)}", flush=True)
    for name, body in _checks:
        outcome = []
        # As a daemon thread, a check that hangs does not keep the program from ending.
        thread = threading.Thread(target=_run, args=(body, outcome), daemon=True)
        thread.start()
        thread.join(LIMIT_S)
        failure = outcome[0] if outcome else f"timed out after {LIMIT_S} s\n"
        if failure:
            print(failure, flush=True)
        print(f"{'not ok' if failure else 'ok'} - {name}", flush=True)
        if failure and stop_at_failure:
            return
