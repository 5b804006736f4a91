"""A regression's coefficients for Python.

They are computed from the weights, so every copy of a model has them. The docstrings of `CoefficientTable` and
`read_coefficients` are published in the Python reference.
"""

from collections.abc import Iterator, Sequence
from dataclasses import astuple
from pathlib import Path
from typing import Any, overload

from edgetrain import keys
from edgetrain.arguments.calls import word_for_python
from edgetrain.common.text.names import listed
from edgetrain.common.text.option_words import option
from edgetrain.common.text.paths import from_home
from edgetrain.contracts.coefficients import Coefficient, Coefficients
from edgetrain.errors import UsageError
from edgetrain.exporting.coefficient_files import COLUMNS, tabulate_folder
from edgetrain.exporting.folder_checks import check_model_files
from edgetrain.exporting.saved_files import find_version_folder
from edgetrain.exporting.staged_models import StagedModel
from edgetrain.models.scoring.coefficients import list_cells, list_headings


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
        from edgetrain.predicting.predictions import import_pandas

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
