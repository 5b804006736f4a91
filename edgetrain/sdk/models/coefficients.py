"""A regression's coefficients for Python, and as `coefficients.csv` in a model's folder.

They are computed from the weights, so every copy of a model has them. The docstrings of `CoefficientTable` and
`read_coefficients` are published in the Python reference.
"""

import csv
import io
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import astuple, fields
from pathlib import Path
from typing import Any, Final, overload

from edgetrain import keys
from edgetrain.common.array_types import Array
from edgetrain.common.text.coefficients import list_cells, list_headings, mention_test
from edgetrain.common.text.names import listed
from edgetrain.common.text.option_words import option
from edgetrain.common.text.paths import from_home
from edgetrain.common.text.printable import FORMULA, escape_controls
from edgetrain.contracts import Manifest, TaskSpec
from edgetrain.contracts.coefficients import Coefficient, Coefficients
from edgetrain.errors import UsageError
from edgetrain.inputs.tables.cells import is_number
from edgetrain.models.runtime.learners import tabulate_coefficients
from edgetrain.sdk.models.folder_checks import check_model_files
from edgetrain.sdk.models.saved_files import find_version_folder
from edgetrain.sdk.models.staged_models import StagedModel
from edgetrain.sdk.wording.boundary import word_for_python

COLUMNS: Final = tuple(field.name for field in fields(Coefficient))


@word_for_python()
class CoefficientTable(Sequence[Coefficient]):
    """A regression's terms with an estimate. Print it, look a term up as in `table["age"].ratio`, or use `to_frame`.

    Each term has the columns of `coefficients.csv` as attributes.

    Attributes:
        fit: All that is known about the fit, such as its `status`, its `warnings`, and the `omitted` terms.
    """

    def __init__(self, fit: Coefficients) -> None:
        """Wrap a table. Programs do not call this: `Result.coefficients` and `read_coefficients` do.

        Args:
            fit: The table, as `--json` prints it.
        """
        self.fit = fit

    def __len__(self) -> int:
        return len(self.fit.terms)

    def __iter__(self) -> Iterator[Coefficient]:
        return iter(self.fit.terms)

    def __contains__(self, term: object) -> bool:
        return any(term in (row, row.term) for row in self)

    @overload
    def __getitem__(self, term: int | str) -> Coefficient: ...
    @overload
    def __getitem__(self, term: slice) -> Sequence[Coefficient]: ...
    def __getitem__(self, term: int | str | slice) -> Coefficient | Sequence[Coefficient]:
        if not isinstance(term, str):
            return self.fit.terms[term]
        for row in (row for row in self if row.term == term):
            return row
        for omitted in (one for one in self.fit.omitted if one.term == term):
            raise KeyError(f"{term} has no estimate ({omitted.why}): print the table for the reason")
        raise KeyError(f"{term} has no estimate: expected one of {listed([row.term for row in self])}")

    def __repr__(self) -> str:
        fit = self.fit
        rows = [list_headings(fit), *(list_cells(fit, row) for row in self)] if fit.terms else []
        widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
        lines = (
            "  ".join([term.ljust(widths[0]), *map(str.rjust, cells, widths[1:], strict=True)]) for term, *cells in rows
        )
        return "\n".join([fit.summary, *lines, *fit.warnings, *fit.notes])

    def _repr_html_(self) -> str:
        """Show it in a notebook. The classes keep Jupyter from taking dollar signs for formulas."""
        from edgetrain.server.reports.coefficients import build_section
        from edgetrain.server.reports.markup import element

        return element("div", build_section(self.fit, has_plot=False), class_="tex2jax_ignore mathjax_ignore")

    def to_frame(self) -> Any:
        """Return a DataFrame with the columns of `coefficients.csv`.

        Raises:
            ExtraMissing: pandas is not installed.
        """
        from edgetrain.sdk.models.predictions import import_pandas

        frame = import_pandas().DataFrame([*map(astuple, self)], columns=COLUMNS)
        return frame.astype(dict.fromkeys(("ratio", "ratio_low", "ratio_high", "rows"), float))


@word_for_python()
def read_coefficients(model: str | Path) -> CoefficientTable:
    """Return the coefficients of a saved regression, as `Result.coefficients` does.

    Args:
        model: The folder of a saved result or a downloaded version.

    Raises:
        UsageError: The folder has no model, or one that is no regression.
    """
    folder = find_version_folder(from_home(model))
    check_model_files(folder, (keys.SPEC_FILE, keys.WEIGHTS_FILE))
    table = tabulate_folder(StagedModel(folder, None, lambda _note: None))
    if table is None:
        raise UsageError(f"the model in {model} has no coefficients: expected one of `{option('model', 'regression')}`")
    return CoefficientTable(table)


def tabulate_folder(model: StagedModel) -> Coefficients | None:
    """Return the table of the model in a folder, or None unless it is a regression."""
    has_files = all((model.folder / name).is_file() for name in (keys.SPEC_FILE, keys.WEIGHTS_FILE))
    if not has_files or not model.spec.is_regression:
        return None
    return tabulate_version(model.spec, model.weights, model.manifest)


def tabulate_version(spec: TaskSpec, weights: Mapping[str, Array], manifest: Manifest | None) -> Coefficients | None:
    """Return a version's table, with the note on its test rows; or None unless it is a regression."""
    table = tabulate_coefficients(spec, weights)
    if table is None or manifest is None:
        return table
    has_sites = bool(manifest.lineage.sites or manifest.lineage.site_count)
    return mention_test(table, is_tested=bool(manifest.metrics), has_sites=has_sites)


def format_csv(table: Coefficients) -> bytes:
    """Return `coefficients.csv`. Its numbers have all their digits, and no text is a formula for a spreadsheet."""

    def protect(cell: object) -> object:
        return FORMULA.sub("'", escape_controls(cell)) if isinstance(cell, str) and not is_number(cell) else cell

    writer = csv.writer(text := io.StringIO(), lineterminator="\n")
    writer.writerow(COLUMNS)
    writer.writerows(map(protect, astuple(row)) for row in table.terms)
    return text.getvalue().encode()
