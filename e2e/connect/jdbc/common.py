"""Connectors through the REST API, and files of answers."""

from pathlib import Path

from harness import eventually

SOURCE = {"connector.class": "io.confluent.connect.jdbc.JdbcSourceConnector", "poll.interval.ms": 600_000}
SOURCE |= {"query.retry.attempts": 1}
SINK = {"connector.class": "io.confluent.connect.jdbc.JdbcSinkConnector", "max.retries": 0}
JAVA = {"klamm.mapping": "java"}
# Java's default. With it, MySQL's TIMESTAMP is what the server's clock shows.
JAVA_ZONE = {"db.timezone": "UTC"}
HERE = Path(__file__).parent


def wait(condition):
    return eventually("the connector has an answer", condition)


def wait_for_step(worker, name):
    """Waits until a task has failed with the upgrade step."""
    step = "Set klamm.mapping=java"
    wait(lambda: any(task["state"] == "FAILED" and step in task["trace"] for task in worker.tasks(name)))


def login(database, url, case):
    """`case` is `anything?parameters;setting;setting`."""
    first, *settings = case.split(";")
    own = {"connection.url": url + "".join(first.partition("?")[1:])}
    own |= {"connection.user": database.user, "connection.password": database.password}
    return own | dict(setting.split("=", 1) for setting in settings)


def create(worker, name, settings):
    status, body = worker.call("PUT", f"/connectors/{name}/config", settings)
    assert status in (201, 400), body
    if status == 201:
        wait(lambda: worker.call("GET", f"/connectors/{name}")[0] == 200)


def has_failed(worker, name):
    """Also true if the worker has refused the connector."""
    is_refused = worker.call("GET", f"/connectors/{name}")[0] == 404
    return is_refused or any(task["state"] == "FAILED" for task in worker.tasks(name))


def load(name, driver):
    """A line has drivers, a variant, a case and the answer."""
    lines = [line.split("\t") for line in (HERE / name).read_text().splitlines() if line and line[0] != "#"]
    return {(variant, case): answer for drivers, variant, case, answer in lines if driver in drivers.split()}
