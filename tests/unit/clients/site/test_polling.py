"""The pauses of a site on a server."""

from itertools import chain, repeat

import pytest

from edgetrain import limits
from edgetrain.clients.site.serving import keep_working
from edgetrain.storage.folder import DurableFolder


def test_a_site_asks_again_soon_after_work_and_then_at_the_usual_rate(tmp_path):
    work = chain([False, True], repeat(False, 5000))
    pauses = []
    with pytest.raises(StopIteration):
        keep_working(lambda: next(work), DurableFolder(tmp_path), pytest.fail, pauses.append)
    idle, *after_work = pauses
    usual = pytest.approx(limits.SITE_POLL_SECONDS, rel=limits.DEVICE_JITTER)
    assert sum(after_work[:3]) < 1
    assert [idle, *after_work[10:]] == [usual] * 4991
