"""The engine in C, for the tests that need it."""

import pytest

from edgetrain.models.runtime.native.library import load_library


@pytest.fixture(scope="session")
def library():
    return load_library() or pytest.skip("there is no engine in C for this machine: make install builds it")
