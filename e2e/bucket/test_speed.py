"""The requests and waits of a real broker for the shapes of the benchmark, with objects of 1 MiB."""

import pytest
from shapes import measure_shape

SCALE = 16
OBJECTS = 48

# With these objects a page has eight extents. Each is written with a head, and read twice.
REQUESTS = OBJECTS + 2 * OBJECTS // 8

# The MB/s of full objects, one at a time.
SEQUENTIAL = 74


@pytest.mark.long
@pytest.mark.parametrize("partitions", [1, 8])
def test_a_backlog_moves_with_few_requests_and_many_at_a_time(tmp_path, partitions):
    backup, compacted, copy, _ = measure_shape(tmp_path, partitions, OBJECTS, SCALE)
    print(backup, compacted, copy, sep="\n")

    for figures, puts, gets in (backup, 1, 0), (compacted, 0, 1), (copy, 1, 1):
        assert figures.get("PUT", 0) <= 1.2 * puts * REQUESTS + 4 * partitions, figures
        assert figures.get("GET", 0) <= 1.2 * gets * REQUESTS + 4 * partitions, figures
        assert figures["MB/s by waits"] * SCALE >= 3 * SEQUENTIAL / (puts + gets), figures
