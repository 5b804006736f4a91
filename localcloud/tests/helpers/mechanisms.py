"""Select tests by the cloud's mechanisms (`localcloud.system`)."""

import sys

import pytest

from localcloud import system

#: Values of `system.PORTABLE` for a test of both.
BOTH = [
    pytest.param(False, id="linux", marks=pytest.mark.skipif(sys.platform != "linux", reason="this is not Linux")),
    pytest.param(True, id="portable"),
]
needs_forks = pytest.mark.skipif(system.PORTABLE, reason="functions start as forks only with Linux's mechanisms")
