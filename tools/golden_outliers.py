"""Golden vectors for notes in the browser: the summaries of each kind of input, and the outliers among examples."""

from typing import Any, Final

import numpy as np

from edgetrain.inputs import Images, Sound, Windows
from edgetrain.inputs.tables.columns import Category, Columns, Number, Text
from edgetrain.models.inference.counting import Monitor
from edgetrain.models.inference.interfaces import describe_interface
from edgetrain.models.inference.outliers import describe_outliers
from edgetrain.models.inference.references import build_reference
from tools.golden_predictions import Case, spec_of

COLUMNS: Final = Columns(
    Category("line", ["A", "B"], gaps=True),
    Number("heat", 15, 1.3),
    Text("says", 9),
    Number("rare", 0.005, 0.07053),
    Number("bare"),
    Number("filled", 5),
)
INPUTS: Final[list[tuple[tuple[int, ...], dict[str, Any]]]] = [
    ((COLUMNS.width,), {"table_columns": COLUMNS.to_json()}),
    ((12,), {}),
    ((65,), {}),
    ((8, 3), {"input_kind": Windows(channels=("aX", "b", "aY"), rate=1, length=8, hop=8).to_json()}),
    ((16,), {"input_kind": Sound().to_json()}),
    ((3, 5, 3), {"input_kind": Images().to_json()}),
    ((1, 70, 1), {}),
]


def list_outlier_cases() -> list[Case]:
    """Return examples of each kind with their notes, and the first one's summaries.

    The table also comes without a reference.
    """
    cases = []
    rng = np.random.default_rng(0)
    for shape, of_input in INPUTS:
        spec = spec_of(shape, "ab", **of_input)
        test = rng.integers(10, 20, (50, *shape))
        x = np.stack([9 * test[0] - 120, test[1], np.ones(shape, int), np.zeros(shape, int), test[2] + 14])
        interface = describe_interface(spec)
        columns = COLUMNS if "table_columns" in of_input else None
        for reference in (build_reference(spec, test, None), None)[: 2 if columns else 1]:
            monitor = Monitor(interface, columns, reference)
            values = monitor.meter.measure(x)
            first = zip(monitor.meter.quantities, values[0].tolist(), strict=True)
            cases.append(
                {
                    "task": interface.model_dump(mode="json", include={"takes", "shape", "input"}),
                    "columns": columns and columns.to_json(),
                    "reference": reference and reference.model_dump(mode="json"),
                    "x": x.ravel().tolist(),
                    "summaries": {one.name: round(value, 6) for one, value in first if one.has_range},
                    "notes": [*describe_outliers(monitor.find_outliers(values, "row {}".format))],
                }
            )
    return cases
