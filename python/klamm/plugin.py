"""The pytest fixture `klamm`, and the marker that configures it."""

from collections.abc import Iterator
from typing import Any

import pytest

from klamm.cluster import Cluster

ARGUMENTS = "brokers, file, secure, config, topics"


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", f"klamm({ARGUMENTS}): configures the cluster of the fixture klamm")


@pytest.fixture
def klamm(request: pytest.FixtureRequest) -> Iterator[Cluster]:
    """A new Kafka-compatible cluster with a schema registry, for this test alone."""
    options: dict[str, Any] = {}
    for marker in request.node.iter_markers("klamm"):  # the closest comes first
        if marker.args:
            raise TypeError(f"the marker klamm takes only keyword arguments: {ARGUMENTS}")

        config = {**(marker.kwargs.get("config") or {}), **options.get("config", {})}
        options = {**marker.kwargs, **options, "config": config}

    if options.get("file") is not None:
        options["file"] = request.path.parent / options["file"]

    with Cluster(**options) as cluster:
        yield cluster

        for name, text in cluster.logs().items():
            request.node.add_report_section("teardown", f"log of {name}", text)  # shown if the test fails
