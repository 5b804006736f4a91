"""Save a description of the sites' tables as the files of a paper."""

import csv
import io
from collections.abc import Iterable, Sequence
from itertools import cycle
from pathlib import Path
from typing import Final

from edgetrain.common.text.printable import printable
from edgetrain.common.whole_files import write_files
from edgetrain.common.whole_folders import update_folder
from edgetrain.contracts import Description
from edgetrain.contracts.sites.descriptions import SurvivalDescription, SurvivalPoint
from edgetrain.operating.sites.description_words import describe_log_rank, explain_figures, make_table
from edgetrain.predicting.predictions import as_spreadsheet_text

#: Text stays text in the drawing, so that a journal can set it, and a dollar sign in a name begins no formula. The
#: fixed salt gives the same file for the same curves.
PLOT_SETTINGS: Final = {"svg.fonttype": "none", "text.parse_math": False, "svg.hashsalt": "edgetrain"}
#: The curves differ by more than their colours.
MARKERS: Final = "os^Dv<>PX*"


def save_description(description: Description, folder: Path) -> list[str]:
    """Write the files into a folder, and return their names. Curves of an earlier description are removed there."""
    survival = description.survival
    sentences = [*explain_figures(description), *description.notes]
    files = {
        "description.json": description.model_dump_json(indent=2),
        "table.csv": _write_csv(make_table(description)),
    }
    if survival is not None:
        points = [(curve.group or "all", *dict(point).values()) for curve in survival.curves for point in curve.points]
        files["survival.csv"] = _write_csv([("group", *SurvivalPoint.model_fields), *points])
        files["survival.svg"] = _draw_curves(survival, description.by)
        sentences += filter(None, [describe_log_rank(survival)])
    files["notes.txt"] = "".join(f"{printable(sentence)}.\n" for sentence in sentences)
    with update_folder(folder) as update:
        write_files(update.staged, {name: text.encode() for name, text in files.items()})
        if survival is None and (folder / "description.json").exists():
            update.obsolete.extend(name for name in ("survival.csv", "survival.svg") if (folder / name).exists())
    return [*files]


def _write_csv(rows: Iterable[Sequence[object]]) -> str:
    text = io.StringIO()
    csv.writer(text, lineterminator="\n").writerows([as_spreadsheet_text(str(cell)) for cell in row] for row in rows)
    return text.getvalue()


def _draw_curves(survival: SurvivalDescription, by: str | None) -> str:
    """Return the curves as SVG. They are known only at the times of the grid, which straight lines join."""
    import matplotlib as mpl
    from matplotlib.figure import Figure

    with mpl.rc_context(PLOT_SETTINGS):
        figure = Figure(figsize=(6.4, 4.2), layout="constrained")
        axes = figure.subplots()
        for curve, marker in zip(survival.curves, cycle(MARKERS)):
            name = printable("all" if by is None else f"{by} = {curve.group}").lstrip("_")
            times = [point.time for point in curve.points]
            label = f"{name} (hidden)" if curve.is_hidden else name
            (line,) = axes.plot(times, [point.survival for point in curve.points], marker=marker, ms=4, label=label)
            bounds = [point.low for point in curve.points], [point.high for point in curve.points]
            axes.fill_between(times, *bounds, color=line.get_color(), alpha=0.15, linewidth=0)
        axes.set(xlabel=printable(survival.time_column), ylabel="survival, with 95 % interval", ylim=(0, 1.02))
        axes.set_xlim(left=0)
        axes.set_title(describe_log_rank(survival) or "", fontsize=10)
        axes.spines[["top", "right"]].set_visible(False)
        axes.legend(frameon=False)
        figure.savefig(body := io.StringIO(), format="svg", metadata={"Date": None, "Creator": None})
    return body.getvalue()
