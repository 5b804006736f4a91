from dataclasses import replace

import numpy as np
import pytest

from edgetrain.datasets.tables.client_cells import find_clientless
from edgetrain.inputs.tables.table import Table


@pytest.mark.parametrize(
    ("other", "settings", "is_gap"),
    [
        ("EMEA", {}, False),
        ("north", {"partitions": ("region",)}, False),
        ("north", {}, True),
        ("7", {}, True),
        ("EMEA", {"missing": {"na"}}, True),
    ],
)
def test_north_america_is_a_client(other, settings, is_gap):
    table = Table("sales.csv", "sales.csv", ("region",), [np.array(["NA", other, "", "NULL"], "T")], np.arange(4))
    assert find_clientless(replace(table, **settings), 0).tolist() == [is_gap, False, True, True]
