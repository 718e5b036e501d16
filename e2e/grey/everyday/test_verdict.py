"""The arithmetic of the table, without brokers."""

from collections import Counter

import pytest

from everyday.history import History, Member, Record
from everyday.verdict import Harm, explain_worse, find_worse, row_fails


@pytest.mark.parametrize(
    ("klamm", "kafka", "columns"),
    [
        (Harm(), Harm(1, 1, ("a",), 9, ("a",)), []),
        (Harm(1, 1, ("a",), 3, ("a",)), Harm(1, 1, ("b",), 2, ("b",)), []),
        (Harm(lost=1), Harm(duplicates=9), ["lost"]),
        (Harm(duplicates=2), Harm(duplicates=1), ["duplicates"]),
        (Harm(errors=("a",)), Harm(), ["errors"]),
        (Harm(longest_wait=3.1), Harm(longest_wait=2), ["longest wait"]),
        (Harm(stalled=("a",)), Harm(), ["stalled consumers"]),
    ],
)
def test_each_column_can_be_worse(klamm, kafka, columns):
    assert find_worse({"Java": klamm}, {"Java": kafka}) == [("Java", column) for column in columns]


def test_a_harmed_client_is_named_even_if_another_gains():
    klamm = {"Java": Harm(), "Sarama": Harm(errors=("EOF", "EOF"))}
    kafka = {"Java": Harm(errors=("timeout",) * 5), "Sarama": Harm()}
    assert explain_worse(klamm, kafka) == ["Sarama: errors 2 / 0", "  Klamm: 2 x EOF"]


@pytest.mark.parametrize(
    ("runs", "fails"),
    [("", None), (".", False), ("w", None), ("ww", True), ("w.", None), ("w.w", True), ("w..", False)],
)
def test_a_row_fails_if_it_is_worse_in_two_of_three_runs(runs, fails):
    assert row_fails([run == "w" for run in runs]) is fails


def test_harm_counts_from_the_end_of_the_warm_up():
    history = History([Record("Java", 0, sent) for sent in (1, 10, 11, 12, 13)], {"a": Member("Java", "g")})
    history.apply("error a too early", 2)
    for line in ("ack 0", "ack 1", "ack 2", "failed 3 no leader", "error a no coordinator"):
        history.apply(line, 14)

    errors = ("producer: no leader", "producer: no answer until the end of the run", "a: no coordinator")
    assert history.assess("Java", Counter({1: 3}), began=10, now=20) == Harm(1, 2, errors, 7)


@pytest.mark.parametrize(
    ("first", "second", "stalled"),
    [
        ({0: 13, 1: 13}, {2: 13}, []),
        ({0: 13, 1: 13, 2: 13}, {}, ["b reads nothing"]),
        ({0: 11, 1: 11}, {2: 13}, ["a reads nothing"]),
        ({0: 13, 1: 9}, {2: 13}, ["partitions [1] are not read by a or b"]),
    ],
)
def test_each_member_and_partition_must_be_read_after_the_rebalance(first, second, stalled):
    history = History(members={"a": Member("Java", "g", 1, first), "b": Member("Java", "g", 12, second)})
    assert history.find_stalled(since=10) == [("Java", text) for text in stalled]


def test_a_consumer_with_a_backlog_reads_unless_it_repeats_itself():
    history = History([Record("Java", partition, 1) for partition in (0, 0, 1, 2)], {"a": Member("Java", "g")})
    history.records[1].sent = 2
    for value, now in ((0, 5), (1, 20), (2, 20), (3, 20), (1, 40), (2, 40), (3, 40)):
        history.apply(f"read a {value}", now)

    assert history.find_stalled(since=10)
    assert not history.find_stalled(since=10, may_lag=True)
    assert history.find_stalled(since=30, may_lag=True)
