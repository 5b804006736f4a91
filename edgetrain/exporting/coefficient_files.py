"""A regression's coefficients in a model's folder: computed from its weights, and written as `coefficients.csv`."""

import csv
import io
from dataclasses import astuple, fields
from typing import Final

from edgetrain import keys
from edgetrain.common.text.printable import FORMULA, escape_controls
from edgetrain.contracts.coefficients import Coefficient, Coefficients
from edgetrain.exporting.staged_models import StagedModel
from edgetrain.inputs.tables.cells import is_number
from edgetrain.models.runtime.learners import tabulate_version

COLUMNS: Final = tuple(field.name for field in fields(Coefficient))


def tabulate_folder(model: StagedModel) -> Coefficients | None:
    """Return the table of the model in a folder, or None unless it is a regression."""
    has_files = all((model.folder / name).is_file() for name in (keys.SPEC_FILE, keys.WEIGHTS_FILE))
    if not has_files or not model.spec.is_regression:
        return None
    return tabulate_version(model.spec, model.weights, model.manifest)


def format_csv(table: Coefficients) -> bytes:
    """Return `coefficients.csv`. Its numbers have all their digits, and no text is a formula for a spreadsheet."""

    def protect(cell: object) -> object:
        return FORMULA.sub("'", escape_controls(cell)) if isinstance(cell, str) and not is_number(cell) else cell

    writer = csv.writer(text := io.StringIO(), lineterminator="\n")
    writer.writerow(COLUMNS)
    writer.writerows(map(protect, astuple(row)) for row in table.terms)
    return text.getvalue().encode()
