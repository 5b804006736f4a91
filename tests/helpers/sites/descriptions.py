"""Describe folders of tables as sites would, without their records and masks."""

import numpy as np
import pytest

from edgetrain.clients.site.describing import columns_of, read_tables
from edgetrain.clients.site.releases import plan_release
from edgetrain.clients.site.tallying import make_tally
from edgetrain.common.text.names import plain
from edgetrain.contracts import SiteColumns, SiteData, TallyQuestion
from edgetrain.datasets.tables.descriptions import describe
from tests.helpers.fakes.box_sets import write_files

USUAL = SiteData()


def tally_of(folder, options, question, min_group):
    """Return the answer of a site that has described nothing before."""
    tables = read_tables(folder, options, min_group)
    plan = plan_release(tables, question.by and plain(question.by), [], min_group)
    return make_tally(tables, plan, question, has_exact_times=bool(question.is_pooled))


def described(folders, min_group=1, options=USUAL, *, pooled=False, **asked):
    """Describe the sites, with every message as JSON."""

    def tally(question):
        sent = TallyQuestion.model_validate_json(question.model_dump_json())
        return np.sum([tally_of(folder, options, sent, min_group) for folder in folders if said[folder].can_tally], 0)

    texts = {folder: columns_of(folder, options, min_group).model_dump_json() for folder in folders}
    said = {
        folder: SiteColumns.model_validate_json(text).model_copy(update={"can_pool": pooled})
        for folder, text in texts.items()
    }
    found = describe(lambda: [said[folder] for folder in folders], tally, **asked)
    return type(found).model_validate_json(found.model_dump_json())


def sites(folder, *frames):
    return [
        write_files(folder / f"site-{at}", {"rows.csv": frame.to_csv(index=False)}) for at, frame in enumerate(frames)
    ]


def by_name(description):
    return {column.name: column for column in description.columns}


def assert_true_figures(column, values):
    """Compare a column with pandas: whatever is stated is exact, and whatever is hidden lies within its bounds."""
    counts = {word if isinstance(word, str) else f"{word:g}": count for word, count in values.value_counts().items()}
    named = column.bound_words()
    true = [(column.bound("values"), values.count()), (column.bound("gaps"), values.isna().sum())]
    true += [(bounds, counts.get(word, 0)) for word, bounds in named.items()]
    if named:
        true.append((column.bound("others"), sum(count for word, count in counts.items() if word not in named)))
    assert all(low <= count <= high for (low, high), count in true), (column.name, true)
    if values.dtype.kind not in "fi":
        return
    if column.mean is not None:
        # A mean has fewer digits if the number of its values is hidden.
        near = values.std() * (1e-9 if column.values is not None else 1e-3)
        wanted = values.mean(), values.std(ddof=0), values.std()
        assert (column.mean, column.deviation, column.sample_deviation) == pytest.approx(wanted, abs=near), column.name
    for quartile, wanted in zip(column.quartiles or (), values.quantile([0.25, 0.5, 0.75]), strict=False):
        assert quartile.value in (None, pytest.approx(wanted)), column.name
        assert quartile.low is None or quartile.low <= wanted + 1e-9, column.name
        assert quartile.high is None or quartile.high >= wanted - 1e-9, column.name
