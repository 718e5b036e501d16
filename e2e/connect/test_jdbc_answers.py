"""The JDBC connectors give the answers that Confluent's gave."""

import pytest
from harness import Worker
from jdbc import sink_cases, source_cases
from jdbc.common import load

DRIVERS = ["postgres", "mysql", "mariadb"]


@pytest.fixture
def database(driver, request):
    server = request.getfixturevalue(driver)
    if driver != "postgres":
        server.query("set global time_zone = '+02:00'")
    return server


def check(answers, recorded, differences):
    """A variant has a line only where its answer is not that of `table`."""
    assert recorded.keys() | differences.keys() <= answers.keys()

    wrong = []
    for (variant, case), answer in answers.items():
        key = (variant, case) if (variant, case) in recorded | differences else ("table", case)
        expected = differences.get(key) or recorded[key]
        if answer != expected:
            wrong.append(f"{variant}: {case}: {answer}, not {expected}")
    assert not wrong, "\n".join(wrong)


@pytest.mark.parametrize("driver", ["postgres", *(pytest.param(name, marks=pytest.mark.long) for name in DRIVERS[1:])])
def test_source_answers_as_java(tmp_path, cluster, database, driver):
    answers = source_cases.observe(Worker(tmp_path, cluster).start(), cluster, database, database.url, {})
    check(answers, load("source-java.tsv", driver), load("source-differences.tsv", driver))


@pytest.mark.long
@pytest.mark.parametrize("driver", DRIVERS)
def test_sink_answers_as_java(tmp_path, cluster, database, driver):
    answers = sink_cases.observe(Worker(tmp_path, cluster).start(), cluster, database, database.url, {})
    check(answers, load("sink-java.tsv", driver), load("sink-differences.tsv", driver))
