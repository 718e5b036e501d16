"""The checks of the soak can fail."""

import pytest
from growth import beyond_segments, growth
from watch import ALLOWANCES


@pytest.mark.parametrize(
    ("values", "is_leak"),
    [
        ([50 + second / 2 for second in range(200)], True),
        ([min(second * 10, 300) for second in range(200)], False),
        ([500 if 150 < second < 190 else 50 for second in range(200)], False),
    ],
    ids=["steady", "warm-up", "fault"],
)
def test_only_a_leak_is_growth(values, is_leak):
    assert (growth(values) > ALLOWANCES["MiB"]) == is_leak


@pytest.mark.parametrize(
    ("links", "expected"),
    [
        ([f"/data/orders-0/{base:020}.{kind}" for base in range(50) for kind in ("log", "timeindex")], 0),
        ([f"/data/orders-0/{7:020}.log"] * 3, 2),
        ([f"/data/orders-0/{7:020}.log (deleted)"], 1),
        (["socket:[1]", "socket:[2]", "/data/orders-0/leader-epoch-checkpoint"], 3),
    ],
    ids=["segments", "opened again", "deleted", "others"],
)
def test_only_one_descriptor_of_an_existing_segment_is_free(links, expected):
    assert beyond_segments(links) == expected
