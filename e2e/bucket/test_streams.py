"""An exactly-once count of Kafka Streams is restored under load, from a store that is far and busy."""

import collections
import threading

import pytest
from buckets import KEEPS_HISTORY, cluster_with, values, wait_for_backup
from far_store import far_store
from harness.processes import eventually
from word_count import counts, start_count, write_words


@pytest.fixture
def far(seaweed):
    with far_store(seaweed, latency=0.08, busy_share=0.02) as server:
        yield server


@pytest.mark.long
def test_an_exactly_once_count_goes_on_after_a_restore(tmp_path, seaweed, far):
    url = seaweed.create_bucket("streams")
    options = {"size": 3, "env": far.variables, "settings": KEEPS_HISTORY | {"klamm.backup.interval.ms": 2000}}
    cluster = cluster_with(tmp_path / "first", f"{url}/first", **options).start()
    for topic in ("words", "counts"):
        cluster.create_topic(topic, 3)

    count = start_count(cluster)
    stopped = threading.Event()
    threading.Thread(target=write_words, args=(cluster, stopped), daemon=True).start()
    try:
        count.wait_until("the count runs", lambda: cluster.count("counts") > 2000)
        promised = counts(cluster).total()
        for _ in range(3):
            wait_for_backup(cluster)
        cluster.kill()
    finally:
        stopped.set()
    count.kill()

    restored = cluster_with(tmp_path / "second", f"{url}/second", f"{url}/first", **options).start()
    assert counts(restored).total() >= promised
    restored.produce("words", [{"value": f"word {number % 7}", "partition": number % 3} for number in range(210)])
    words = collections.Counter(values(restored, "words"))
    count = start_count(restored)
    eventually("all words are counted", lambda: counts(restored).total() >= words.total(), 300)
    wait_for_backup(restored)
    assert counts(restored) == words
    assert far.statuses[503] > 0
