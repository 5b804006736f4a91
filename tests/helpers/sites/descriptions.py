"""Describe folders of tables as sites would, without their records and masks."""

import numpy as np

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
