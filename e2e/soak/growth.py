"""Tells a leak from the peaks of faults. A series has one sample a second, from one process or cluster."""

import re

# A process fills its caches and opens its connections in this time.
WARM_UP_SAMPLES = 30
# A shorter series shows nothing.
SAMPLES_MIN = 90
# The link of a descriptor ends with " (deleted)" if its file is gone.
SEGMENT_FILE = re.compile(r".*/\d{20}\.[a-z]+")


def growth(values: list[float]) -> float | None:
    """The rise of the least value from the first third to the last. A fault raises a figure only while it lasts."""
    if len(values) < SAMPLES_MIN:
        return None

    warm = values[WARM_UP_SAMPLES:]
    third = len(warm) // 3
    return min(warm[-third:]) - min(warm[:third])


def beyond_segments(links: list[str]) -> int:
    """Counts descriptors by their links. The broker's cache of files may keep one for each file of a segment."""
    cached = set(filter(SEGMENT_FILE.fullmatch, links))
    return len(links) - len(cached)
