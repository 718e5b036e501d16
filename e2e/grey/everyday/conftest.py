"""The clusters outlive a test and have their own namespaces, so two fixtures of the other tests are switched off."""

from contextlib import closing

import pytest

from everyday.cluster import SHAPES
from everyday.pair import Pair


@pytest.fixture
def namespaces():
    pass


@pytest.fixture
def end_of_test():
    pass


@pytest.fixture(scope="module", params=list(SHAPES))
def pair(request, tmp_path_factory):
    with closing(Pair(request.param, tmp_path_factory.mktemp(request.param))) as pair:
        yield pair
