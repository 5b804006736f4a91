"""Temporary changes of the deployed API, and `Authorization` headers."""

from functools import cache

import pytest

from tests.helpers.cloud import tokens
from tests.helpers.cloud.session import throttled_route


@pytest.fixture
def throttled(api):
    """Return a context manager that blocks a route: `with throttled("GET /labels/{task}")`."""
    return lambda route: throttled_route(api, route)


@pytest.fixture(scope="session")
def authorization(api):
    """Return the headers with a kind of token (see `tokens`). Each token is created once."""
    return cache(lambda kind: tokens.authorization(api, kind))
