"""The checks of the soak can fail."""

import pytest
from growth import growth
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
