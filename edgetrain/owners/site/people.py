"""Tell an owner what the policy's rules mean for one person, who may have several rows.

A privacy budget, `min_examples` and `min_group` count rows, unless the policy names a `person_column`. So `site check`
looks for a column that seems to identify people, and explains how much weaker the protection of a person is.
"""

import math
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Final

import numpy as np

from edgetrain.clients.shared.data import format_as_setting, open_owner_folder
from edgetrain.clients.shared.drawing import get_min_batch_size
from edgetrain.clients.site import identifiers
from edgetrain.clients.site.plain_words import name_example
from edgetrain.common.text.remarks import Remarks
from edgetrain.contracts import SitePolicy, TaskPolicy, TaskSpec
from edgetrain.datasets.holdout.train_test_split import identify_examples
from edgetrain.datasets.one_client import ClientExamples, for_the_owner, make_reader_task
from edgetrain.datasets.tables.rows import TableSource
from edgetrain.inputs.declarations import find_settings
from edgetrain.inputs.logs.spec import Windows
from edgetrain.inputs.tables.cells import distinct, read_cell_text
from edgetrain.inputs.tables.labels import USUAL
from edgetrain.inputs.tables.persons import number_persons, with_persons
from edgetrain.inputs.tables.table import Table
from edgetrain.models.runtime.own_data import OwnData, as_array

#: A column of ids has more different values than this. With fewer it may name wards or doctors.
FEW_IDS: Final = 10
NOT_SEARCHED: Final = (
    "Under a budget, sources are found only by a column's name, since one person's data must not move another's. "
    "So one person may be in both sets, which flatters the metrics: set person_column, or split the files yourself"
)


def notes_on_people(
    policy: SitePolicy, rules: TaskPolicy, folder: Path, spec: TaskSpec | None, examples: ClientExamples | None
) -> Iterator[str]:
    """Yield sentences about rules that count rows and not people, and about settings that expose rows.

    `folder` has the task's data, and `rules` are the policy's rules for that task. Without a `spec` or `examples`, the
    sentences that need them are left out. There are up to four topics: a column of ids, what the budget covers, how
    test examples are chosen, and what batches reveal.

    Raises:
        DataFileInvalid: the tables cannot be read.
    """
    read = rules.read
    epsilon = policy.max_example_epsilon
    noun = name_example(spec)
    # A trainer with its own `read` returns items that Edgetrain cannot look into, so no column is searched.
    reads_own_data = spec is not None and spec.reads_own_data
    likely_ids = None if read.person_column is not None or reads_own_data else _likely_ids(folder, rules, spec)
    if likely_ids is not None:
        yield (
            f"The column {likely_ids[0]} looks like a person's id, and one id has {likely_ids[1]:,} rows. "
            f'If it is, write person_column = "{likely_ids[0]}" among the settings for reading: '
            f"the rules now count {noun or 'row'}s, not people"
        )
    if epsilon is not None and read.person_column is None and _may_share_people(examples, likely_ids is not None):
        yield NOT_SEARCHED
    if epsilon is not None and read.named_persons is None:
        # Without a column of ids, the sentence uses a person with two rows as its example.
        of_rows = _for_rows(epsilon, policy.delta, 2 if likely_ids is None else likely_ids[1])
        yield _describe_protection(spec) or of_rows
    if reads_own_data:
        yield from _about_own_items(examples, epsilon)
    elif read.test_by == "position" or (read.test_last and (epsilon or read.named_persons)):
        setting = "test_last = true" if read.test_last else 'test_by = "position"'
        both = ", and a person may be in both sets" if read.named_persons else ""
        lack = ". The budget does not cover how one row moves others" if epsilon else ""
        yield f"With {setting}, new rows move others from the test set to the training set{both}{lack}"
    elif examples is not None and not read.test_last and examples.sources is None:
        yield from _about_equal_inputs(examples)
    # These two notes concern training without DP-SGD, in which no noise hides the examples of a batch.
    if epsilon is None and rules.order == "seed":
        yield (
            'With order = "seed" the operator chooses each batch, and two runs show it single rows: '
            "remove it, except for tests"
        )
    # A site accepts batches below `min_group` if the approved task itself has such a batch size.
    elif epsilon is None and spec is not None and get_min_batch_size(rules, spec) < rules.min_group:
        yield f"The task trains on batches of {spec.client.batch_size}, so an update may show a group below min_group"


def _may_share_people(examples: ClientExamples | None, has_ids: bool) -> bool:
    """Return whether single examples are drawn, although they are files, windows, or rows that seem to have ids."""
    if examples is None or examples.files is None or examples.sources is not None or examples.has_own_test:
        return False
    are_rows = examples.is_from_arrays or (examples.lines is not None and examples.lines.dtype != object)
    return has_ids or not are_rows


def _describe_protection(spec: TaskSpec | None) -> str | None:
    """Return what a budget protects in a task of logs or sound, or None if that is simply a row or a file."""
    settings = None if spec is None else find_settings(spec)
    # `by_owners` selects the sentence for data at sites and devices, as opposed to imported data.
    protection = None if settings is None else settings.describe_protection(by_owners=True)
    return None if protection is None else protection.removesuffix(".")


def _for_rows(epsilon: float, delta: float, rows: int) -> str:
    """Return what a budget for rows means for a person: Dwork and Roth's group privacy (2014, after theorem 2.2)."""
    # For k rows, delta becomes k * exp((k - 1) * epsilon) * delta. Its logarithm is used because that can overflow.
    logarithm = math.log(rows * delta) + (rows - 1) * epsilon
    rest = f"at delta {math.exp(logarithm):.2g}" if logarithm < 0 else "at delta 1, which promises nothing"
    return (
        "max_example_epsilon covers one example. For a person with k examples it is k times as large: "
        f"with {rows:,} it is {rows * epsilon:g}, {rest}. In tables, person_column makes it cover the person"
    )


def _about_own_items(examples: ClientExamples | None, epsilon: float | None) -> Iterator[str]:
    yield "The rules count the items that the trainer's read returns, not people"
    # `numbers` has the positions of the training items if these are a subset of what `read` returns.
    if examples is not None and isinstance(examples.x, OwnData) and examples.x.numbers is not None:
        lack = ". The budget does not cover how one item moves others" if epsilon else ""
        yield (f"Items are held out by their number, so no metrics are shared once the files have changed{lack}")


def _about_equal_inputs(examples: ClientExamples) -> Iterator[str]:
    count = len(examples.x) + len(examples.test_x)
    different = len({hash(one) for x in (examples.x, examples.test_x) for one in identify_examples(as_array(x))})
    # Examples are held out by their inputs. The note appears if an input occurs at least twice on average.
    if 2 * different <= count and len(examples.test_x):
        yield (
            f"The {count:,} examples have only {different:,} different inputs, "
            "and equal ones are all trained on or all held out. "
            "In tables, name a column of ids as person_column"
        )


def _likely_ids(folder: Path, rules: TaskPolicy, spec: TaskSpec | None) -> tuple[str, int] | None:
    """Return the column that most likely identifies people, and the most rows that one of its ids has.

    That is the one with the most values among the columns that look like ids and have repeated values.
    """
    # Errors in this block name the policy's settings in place of a command's options.
    with for_the_owner(format_as_setting):
        opened = open_owner_folder(folder, rules.read, "site")
        task = None if spec is None else make_reader_task(spec)
        if task is not None and opened.format(task) != "csv":
            return None
        source = None if task is None else opened.source(task)
        # This applies if no task says how the tables are read. `USUAL` has the common names of a label column.
        usual = replace(opened.options.tables.reading, names=() if rules.read.label_column else USUAL)
        reading = source.reading if isinstance(source, TableSource) else usual
        tables = [table for _, table in opened.tables.read(reading, Remarks())]
        # Only a column that every table has exactly once can identify people in all of them.
        names = [name for name in tables[0].names if name and all(one.names.count(name) == 1 for one in tables)]
        # For each column that looks like ids: an array with the number of rows of each id. `with_persons` drops
        # the rows with an empty cell, and `number_persons` numbers the ids of all tables from 0.
        rows = {
            name: np.bincount(number_persons([with_persons(table, name) for table in tables], name))
            for name in names
            if _looks_like_ids(tables[0], name, rules.min_group)
        }
    repeated = [name for name, counts in rows.items() if len(counts) > FEW_IDS and counts.max() > 1]
    if spec is not None and isinstance(settings := find_settings(spec), Windows):
        # A person lasts for a whole window, unlike a time or a count that repeats because it is rounded.
        repeated = [name for name in repeated if np.median(rows[name]) >= settings.length]
    best = max(repeated, key=lambda name: len(rows[name]), default=None)
    return None if best is None else (best, int(rows[best].max()))


def _looks_like_ids(table: Table, name: str, min_group: int) -> bool:
    """Return whether a column seems to hold ids: by its name, by the form of its texts, or by its numbers."""
    place = table.names.index(name)
    numbers = table.numbers(place)
    # The column's different values, without gaps. `distinct` also returns each cell's position among them.
    texts = [read_cell_text(cell) for cell in distinct(table.columns[place][~numbers.gaps])[0]]
    if identifiers.by_name(name, texts):
        return True
    return bool(
        identifiers.by_form(texts)
        if numbers.words.any()
        else identifiers.by_numbers(numbers.values[~numbers.gaps], min_group)
    )
