"""Survey clients' tables for what a new task must define: its labels, and the encoding of its inputs.

`survey_tables` reads every table once, and keeps a `ColumnSurvey` for each column. The first table decides which
columns there are, and which is the label. At the end each column proposes an encoding, or a reason to leave it out.
`people.py` takes the values of too few people out of that.
`propose.py` turns the resulting `TableSurvey` into the source of a task, and into explanations for the user.

A *place* is a column's position in a table. A cell is a number, a *gap* (a missing value), or else a *word*. `plain`
gives the form in which names and texts are compared, without letter case or extra spaces. A *log* is a table whose rows
are consecutive readings of sensors. *Far values* are a few extreme cells that make up most of a column's deviation.

Of a `ColumnSurvey`, this module uses:

- `values`: the number of cells that are not gaps, and `numbers`: the statistics of those that are numbers.
- `texts`: the different values by their plain form, which stop growing beyond `REMEMBERED`. `words` lists them,
  including those that are numbers.
- `word`: the beginning of a message about the first word, which is empty if there is none.
- `is_kept` and `is_text`: whether the user has named the column with `--keep-column` or `--text-column`.
"""

import shlex
from collections import Counter, defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Final

import numpy as np

from edgetrain import limits
from edgetrain.common.phases import track
from edgetrain.common.text.names import listed, plain
from edgetrain.common.text.option_words import option
from edgetrain.common.text.remarks import Remarks
from edgetrain.contracts import SAMPLE_WEIGHT
from edgetrain.contracts.learners import Regression
from edgetrain.datasets.holdout.ids import IdFinder
from edgetrain.datasets.holdout.neighbours import is_log
from edgetrain.datasets.tables.far_values import ColumnEnds
from edgetrain.datasets.tables.files import Tables
from edgetrain.datasets.tables.label_survey import LabelColumn, LabelSurvey, Learned
from edgetrain.datasets.tables.people import ColumnPeople, People, explain_small_groups
from edgetrain.errors import DataFileInvalid, UsageError
from edgetrain.inputs.classes import Classes
from edgetrain.inputs.tables.cells import clip_to_float32, distinct, read_cell_text
from edgetrain.inputs.tables.clocks import IS_CLOCK, NAME
from edgetrain.inputs.tables.columns import Category, Column, Columns, Number
from edgetrain.inputs.tables.events import EventColumn
from edgetrain.inputs.tables.labels import USUAL, label_column, label_remedy
from edgetrain.inputs.tables.reading import Reading
from edgetrain.inputs.tables.survey import (
    HAS_NO_NAME,
    REMEMBERED,
    ColumnSurvey,
    Spread,
    choose_buckets,
    choose_max_categories,
    explain_left_out,
)
from edgetrain.inputs.tables.table import Table
from edgetrain.inputs.tables.tags import count_cells, count_tags
from edgetrain.inputs.tables.values import for_gaps
from edgetrain.notes import Note, has_code

#: In fewer rows, a column may equal the label by chance.
MIN_COPIED_ROWS: Final = 30
#: In a log, a label stays for at least this many rows on average.
MIN_LOGGED_ROWS: Final = 50
#: Only this many of a table's first rows are examined to decide whether it is a log.
MAX_LOGGED_ROWS: Final = 200_000
IS_SOURCE: Final = "it is an id that repeats, which a model would learn by heart"


@dataclass(frozen=True)
class TableSurvey:
    """What a generated task for tables is made from.

    Attributes:
        label: the name of the column that is learned; the first of several.
        why_column: the reason for taking that column; empty if the user has named it.
        classes: the label's classes in order, or none if numbers, tags or several columns are learned.
        why: the reason for learning classes or numbers.
        numbers: the statistics of the label's numbers.
        columns: the encoding of the inputs.
        left_out: the reason for each column that is not an input.
        rows: the number of rows with a label.
        clients: the number of clients.
    """

    label: str
    why_column: str
    classes: tuple[str, ...]
    why: str
    numbers: Spread
    columns: Columns
    left_out: dict[str, str]
    rows: int
    clients: int
    #: The rows of each class, if they were counted.
    counts: tuple[int, ...] = ()
    #: The names of the columns that have values, and are neither inputs nor the label.
    unused: tuple[str, ...] = ()
    #: Whether Edgetrain divides the rows among artificial clients.
    is_divided: bool = False
    #: Whether the first table looks like the log of a sensor.
    is_log: bool = False
    #: Whether the tables are only a sample, so that `rows` and `clients` are assumptions.
    is_sample: bool = False
    #: Whether the user has named classes of which a sample has no row.
    lacks_classes: bool = False
    #: Whether the rows have sample weights.
    is_weighted: bool = False
    #: The columns that the user has described, and those of the others that have only one value.
    declared: tuple[str, ...] = ()
    constant: tuple[str, ...] = ()
    #: Notes on cells that are so far from the others that they may spoil a network's training.
    #: They quote the cells, so they never belong in a task's file.
    far_values: tuple[str, ...] = ()
    #: The columns, including the label, in which too few people have a number for a mean and a deviation.
    unscaled: tuple[str, ...] = ()
    #: Sentences on what the task leaves out, because too few people have it.
    small_groups: tuple[str, ...] = ()
    #: The column that names the rows' sources, such as their patients.
    source_column: str | None = None
    #: The tags that the label's cells list, if they do.
    tags: tuple[str, ...] = ()
    #: All label columns, if there are several.
    label_columns: tuple[LabelColumn, ...] = ()
    #: Whether the label's numbers are known to be whole.
    has_whole_labels: bool = False
    #: The columns in which most cells are gaps, unless the user has asked for them.
    mostly_empty: tuple[str, ...] = ()
    #: The column that names each row's client, if there is one.
    client_column: str | None = None
    #: The settings of the task's regression, if that is its model.
    regression: Regression | None = None
    #: For survival, the column of events. The label has the times.
    event: EventColumn | None = None
    #: Some texts of each column of free text that has any. They never belong in a task's file.
    text_samples: Mapping[str, Sequence[str]] = field(default_factory=dict)
    #: The task's model, if it is one of those for free text.
    text_model: str | None = None
    #: The name of its sentence encoder, if it has one, and whether `Linear` solves the last layer on that.
    encoder: str | None = None
    is_solved: bool = False

    @property
    def label_names(self) -> tuple[str, ...]:
        """The names of the columns that are learned."""
        return tuple(one.name for one in self.label_columns) or (self.label,)

    @property
    def flags(self) -> tuple[str, ...]:
        """The labels of a multilabel task: the tags, or the label columns if all have yes and no. Otherwise none."""
        if self.label_columns and all(one.is_flag for one in self.label_columns):
            return self.label_names
        return self.tags

    @property
    def heads(self) -> tuple[LabelColumn, ...]:
        """The label columns, if a network needs a head for each."""
        return () if self.flags else self.label_columns

    @property
    def is_one_number(self) -> bool:
        """Whether a single number is learned."""
        return not (self.classes or self.tags or self.label_columns)


def survey_tables(
    tables: Tables,
    learned: Learned | None = None,
    *,
    has_trees: bool = False,
    is_regression: bool = False,
    is_forecast: bool = False,
    declared: Mapping[str, Column] | None = None,
    named_classes: Sequence[str] = (),
    is_sample: bool = False,
    min_group: int = limits.MIN_GROUP,
    example_rows: int = 1,
    id_column: str | None = None,
) -> TableSurvey:
    """Read all tables, and return what a task for them must define.

    Args:
        tables: the tables, with the user's options.
        learned: whether the labels are classes, numbers or tags. By default their values decide.
        has_trees: whether the model is boosted trees, which far values do not harm, so these are not searched.
        is_regression: whether the model is a regression, for which time is an input like any other.
        is_forecast: whether the label is also the first input.
        declared: the user's encodings of some columns, by their plain names.
        named_classes: the classes or tags that the user has named.
        is_sample: whether the tables are only a sample, which may show a single class.
        min_group: the fewest people whose value the task may have.
        example_rows: the consecutive rows that make one example, as in a log's window.
        id_column: the column of ids by which people are counted. By default, it is searched.

    Raises:
        DataFileInvalid: a table cannot be read, is useless for training, or does not show what a column is.
    """
    options = tables.options
    surveys = list[ColumnSurvey]()
    left_out = dict[str, str]()
    why_column = ""
    client_names = set[str]()
    # For each input, the label columns that it has equalled in all rows so far.
    copied = dict[str, list[LabelSurvey]]()
    is_logged = False
    ends = defaultdict[str, ColumnEnds](ColumnEnds)
    # The sources of a log's windows are not those of its rows.
    has_rows = example_rows == 1 and not is_forecast
    ids = IdFinder() if has_rows and options.sources is None and options.person_column is None else None
    people = People(min_group, example_rows, options.source_column if has_rows else None)
    label_surveys = [LabelSurvey(name, people) for name in options.label_names or [""]]
    labels = label_surveys[0].cells
    column_people = dict[str, ColumnPeople]()
    # `names` help the reader to find the header. `USUAL` are common names of a label, such as `target`.
    reading = replace(options.reading, names=() if options.label_names else USUAL)
    # For each table: add its clients, its labels, and each input column. `ends` collects the extreme cells of each.
    for client, table in tables.read(reading, Remarks()):
        # These are the places of the columns that the options name as the client's, as ignored, and as kept.
        client_place, ignored, kept = tables.places(table)
        if not client_names:  # the first table
            places = [
                place
                for place in range(len(table.names))
                if place not in (client_place, table.find(SAMPLE_WEIGHT), *ignored)
            ]
            text_places = [table.place(name, f"one for {option('text_column')}") for name in options.texts]
            label_places = []
            for one in label_surveys:
                place, why_column = _find_label(table, one.cells.name, places, text_places)
                one.cells.name = name = table.names[place]
                if place in text_places:
                    raise DataFileInvalid(
                        f"{option('text_column', shlex.quote(name))} names the label: "
                        f"expected another one, or {option('label_column')}"
                    )
                if place in label_places:
                    raise UsageError(f"{option('label_column')} names {name} twice: expected each column once")
                label_places.append(place)
            inputs = [position for position in places if position not in label_places and table.names[position]]
            is_logged = _resembles_log(table.rows(slice(MAX_LOGGED_ROWS)), inputs, label_places[0])
            surveys = [
                ColumnSurvey(
                    table.names[position],
                    position in kept,
                    position in text_places,
                    is_sample,
                    keeps_clock=is_regression,
                )
                for position in inputs
            ]
            column_people = {survey.name: ColumnPeople(survey, people) for survey in surveys}
            copied = {one.name: [] if one.is_kept or one.is_text else label_surveys for one in surveys}
            left_out = {
                table.describe_column(position): Note(
                    HAS_NO_NAME, "unnamed_column", subject=table.name_column(position)
                )
                for position in places
                if not table.names[position] and not table.numbers(position).gaps.all()
            }
            left_out |= table.left_out
        if client_place is None:
            client_names.add(client)
        else:
            client_names.update(map(read_cell_text, distinct(table.columns[client_place])[0]))
        place_of = {one: table.place(one.cells.name, label_remedy()) for one in label_surveys}
        if ids is not None:
            ids.add(table, "" if options.clients else client, client_place)
            if not people.has_begun:
                free = [one.name for one in surveys if not (one.is_kept or one.is_text)]
                people.column = id_column or ids.find(labels.name, options.ignored, free)
        persons = people.identify(table)
        for one, place in place_of.items():
            one.add(table, place, persons)
            if not has_trees:
                ends[one.cells.name].add(table, place, one.cells)
        # `distinct` returns the different cells, and each row's position among them. So this is a number for each row's
        # client.
        clients = None if client_place is None else distinct(table.columns[client_place])[1]
        for survey in track(f"Examining {table.name}", surveys, len(surveys)):
            position = table.place(survey.name, f"the columns of the first table, or {option('ignore_column')}")
            survey.add(table, position, clients)
            column_people[survey.name].add(table, position, persons)
            if not has_trees:
                ends[survey.name].add(table, position, survey)
            copied[survey.name] = [
                one for one in copied[survey.name] if have_equal_cells(table, position, place_of[one])
            ]
    for empty in (one.cells for one in label_surveys if not one.cells.values):
        raise DataFileInvalid(f"no row has a value in {empty.name or 'a column of labels'}: expected at least one")
    has_tags = len(label_surveys) == 1 and label_surveys[0].has_tags(learned, named_classes)
    if has_tags and not has_rows:
        raise UsageError(
            f"{labels.name} lists tags, but a window of a log has one label: "
            f"expected {option('learn', 'classes')} for a class for each combination, or no {option('window')}"
        )
    rows = labels.values + labels.gaps if has_tags else min(one.cells.values for one in label_surveys)
    # All tables are read. Now each column proposes its encoding, and the labels become classes or numbers.
    # The words of free text are hashed into this many inputs. Each column of text has one cell for each row.
    buckets = choose_buckets(rows * len(options.texts))
    max_categories = choose_max_categories(surveys, rows, has_trees=has_trees)
    described = _apply_declared(surveys, declared or {})
    proposals = {
        one.name: described.get(one.name)
        or column_people[one.name].protect(_propose_column(one, buckets, max_categories))
        for one in surveys
    }
    if rows >= MIN_COPIED_ROWS:
        proposals |= {name: "it is a copy of the label" for name, equal in copied.items() if equal}
    source_column = options.source_column if has_rows else None
    if ids is not None:
        free = [one.name for one in surveys if not (one.is_kept or one.name in described)]
        source_column = _leave_out_ids(ids, labels.name, proposals, free, options.ignored)
        # The first table was too small to show the ids, so its guess has counted each row as a person.
        if id_column is None and people.has_missed(source_column):
            return survey_tables(
                tables,
                learned,
                has_trees=has_trees,
                is_regression=is_regression,
                declared=declared,
                named_classes=named_classes,
                is_sample=is_sample,
                min_group=min_group,
                id_column=source_column,
            )
    # A column of dates can be an input without its year, which is dropped if it only rises.
    left_out |= {f"{survey.name}'s year": IS_CLOCK for survey in surveys if survey.drops_year}
    if is_forecast:
        # `doubt` and `word` begin a message about a number with two readings, and about the first cell that is no
        # number.
        if labels.doubt:
            raise DataFileInvalid(labels.doubt)
        if labels.word:
            raise DataFileInvalid(f"{labels.word}: expected a number to forecast{for_gaps()}")
        # `marks.common` is the decimal mark and that of thousands.
        proposals = {labels.name: Number(labels.name, decimal=labels.marks.common[0]), **proposals}
    rare = [name for name, one in column_people.items() if one.has_rare and not isinstance(proposals[name], str)]
    encoding = choose_encoding(labels.name, proposals, left_out, options.reading.missing, rare, can_keep=True)
    min_classes = 1 if is_sample else 2
    if has_tags:
        found = [
            LabelColumn(labels.name, (), option("learn", "tags") if learned else "its cells combine the same values")
        ]
    elif len(label_surveys) == 1:
        found = [label_surveys[0].conclude("classes" if named_classes else learned, min_classes)]
    else:
        found = [_conclude_one_of_several(one, learned, declared or {}, min_classes) for one in label_surveys]
    unscaled = [name for name, one in column_people.items() if one.lacks_scale and name in encoding.names]
    # The user has stated the range of a column with bounds.
    scaled = [one.name for one in encoding.columns if isinstance(one, Number) and one.name not in described]
    for column, one in zip(found, label_surveys, strict=True):
        if not (column.classes or has_tags or plain(column.name) in (declared or {})):
            scaled.append(column.name)
            if one.people.lacks_scale and not is_forecast:
                unscaled.append(column.name)
    label = found[0] if len(found) == 1 else LabelColumn(labels.name, (), "")
    named_ids = None if source_column in (*proposals, *options.ignored) else source_column
    return TableSurvey(
        labels.name,
        why_column,
        label.classes,
        label.why,
        label.numbers,
        encoding,
        left_out,
        rows,
        options.clients or len(client_names),
        # The next two are `counts` and `unused`.
        label.counts,
        (
            *(one.name for one in surveys if one.values and one.name in left_out),
            *options.ignored,
            *filter(None, dict.fromkeys([options.client_column, named_ids])),
        ),
        is_divided=options.clients is not None,
        is_log=is_logged,
        text_samples={one.name: one.text_sample for one in surveys if one.is_text},
        is_sample=is_sample,
        # `table` and the positions are those of the last table.
        is_weighted=table.find(SAMPLE_WEIGHT) not in (None, *place_of.values(), *ignored),
        declared=tuple(described),
        constant=tuple(one.name for one in surveys if len(one.texts) == 1 and one.name not in (*described, *unscaled)),
        far_values=tuple(filter(None, (ends[name].describe_far_values() for name in scaled))),
        unscaled=tuple(unscaled),
        small_groups=tuple(explain_small_groups(rare, unscaled, people.too_few)),
        source_column=source_column,
        tags=_list_tags(tables, reading, labels.name, min_classes) if has_tags else (),
        label_columns=tuple(found) if len(found) > 1 else (),
        client_column=options.client_column,
        has_whole_labels=not labels.word and all(float(text).is_integer() for text in labels.words),
        mostly_empty=tuple(
            one.name for one in surveys if one.gaps > one.values and not (one.is_kept or one.name in described)
        ),
    )


def _conclude_one_of_several(
    survey: LabelSurvey, learned: Learned | None, declared: Mapping[str, Column], min_classes: int
) -> LabelColumn:
    """Return the classes or numbers of one of several label columns. The user may have `declared` which it has."""
    cells = survey.cells
    if (column := declared.get(plain(cells.name))) is not None:
        learned = "numbers" if isinstance(column, Number) else "classes"
    if survey.has_tags(learned):
        raise UsageError(
            f"{cells.name} lists tags, which cannot be learned beside other label columns: expected it as the only "
            f"{option('label_column')}, or a column of yes and no for each tag, or {option('learn', 'classes')}"
        )
    # Skipping the empty cells of a column of ticks would leave only the rows that have every label.
    if cells.gaps and len(cells.words) == 1:
        raise DataFileInvalid(
            f"{cells.name} has only {cells.words[0]} and gaps, and a row with a gap in a label is skipped: "
            "expected yes or no, or 1 or 0, in each row"
        )
    return survey.conclude(learned, min_classes)


def _list_tags(tables: Tables, reading: Reading, name: str, min_tags: int) -> tuple[str, ...]:
    """Return the tags in a column. It is read again, because a survey remembers too few of their combinations."""
    cells = Counter[str]()
    for _, table in tables.read(reading, Remarks()):
        cells.update(count_cells(table, table.place(name, label_remedy())))
    tags = sorted(count_tags(cells), key=lambda tag: (0, len(tag), tag) if tag.isdecimal() else (1, 0, plain(tag)))
    if not min_tags <= len(tags) <= REMEMBERED:
        raise DataFileInvalid(f"the number of tags in {name} is {len(tags):,}: expected 2 to {REMEMBERED:,}")
    return tuple(tags)


def _leave_out_ids(
    ids: IdFinder, label: str, proposals: dict[str, Column | str], free: Sequence[str], ignored: Sequence[str]
) -> str | None:
    """Return the column of ids, if an ignored or a `free` one is. Its proposal becomes the reason to leave it out."""
    unused = [name for name in free if isinstance(proposals[name], str)]
    inputs = [name for name in free if isinstance(proposals[name], Number | Category)]
    # The only input is no id, whatever it looks like.
    has_others = sum(not isinstance(one, str) for one in proposals.values()) > 1
    column = ids.find(label, [*ignored, *unused], inputs if has_others else ())
    # The other reasons to leave a column out advise a way to keep it.
    if column is not None and column in free:
        proposals[column] = IS_SOURCE
    return column


def _apply_declared(surveys: Sequence[ColumnSurvey], declared: Mapping[str, Column]) -> dict[str, Column]:
    """Return the declared numbers and categories by their names in the tables.

    Raises:
        DataFileInvalid: cells contradict a declaration.
    """
    columns: dict[str, Column] = {}
    for survey in surveys:
        column = declared.get(plain(survey.name))
        if isinstance(column, Number):
            # Words are allowed only if they are numbers with the declared unit, such as `5 kg`.
            if survey.word and column.unit not in survey.units:
                raise DataFileInvalid(f"{survey.word}, but it has {option('bounds')}: expected a number{for_gaps()}")
            decimal, thousands = survey.marks.common
            columns[survey.name] = replace(column, name=survey.name, decimal=decimal, thousands=thousands)
        elif isinstance(column, Category):
            known = Classes(column.values)
            if others := [word for word in survey.words if known.number_of(word) is None]:
                raise DataFileInvalid(
                    f"{option('categories', survey.name)} lacks {listed(others)}: expected all its values"
                )
            columns[survey.name] = replace(column, name=survey.name)
    return columns


def _propose_column(survey: ColumnSurvey, buckets: int, max_categories: int) -> Column | str:
    """Return a column's encoding, or the reason why it is left out.

    Raises:
        DataFileInvalid: a number is too large, or the user wants to keep a column with too many categories.
    """
    proposal = survey.proposal(buckets, max_categories)
    if isinstance(proposal, Number):
        survey.check_sizes()
    if survey.is_kept and has_code(proposal, "too_many_values"):
        raise DataFileInvalid(
            f"{option('keep_column', shlex.quote(survey.name))} has too many categories: expected at most "
            f"{REMEMBERED:,}; merge the rare ones, or use {option('text_column')} to learn from its words"
        )
    return proposal


def _resembles_log(table: Table, inputs: Sequence[int], label: int) -> bool:
    """Return whether neighbouring rows have similar numbers, or a clock runs while the labels stay for many rows."""
    # A column counts as numeric if more than half of its cells are numbers. A clock is recognised by its name.
    numeric = [place for place in inputs if np.isfinite(table.numbers(place).values).mean() > 1 / 2]
    clocks = [place for place in inputs if NAME.fullmatch(plain(table.names[place]))]
    if not (channels := [table.numbers(place).values for place in numeric if place not in clocks]):
        return False
    numbers = table.numbers(label)
    codes = distinct(table.columns[label])[1]
    # The second factor is the number of runs of equal labels.
    if clocks and len(table) >= MIN_LOGGED_ROWS * (1 + np.count_nonzero(np.diff(codes))):
        return True
    labels = codes if numbers.words.any() else np.nan_to_num(numbers.values)
    rows = np.nan_to_num(np.stack(channels[: limits.MAX_LOG_CHANNELS], 1), copy=False)
    return is_log(clip_to_float32(rows), labels[:, None])


def _find_label(table: Table, name: str, places: list[int], texts: Collection[int]) -> tuple[int, str]:
    """Return the position of the labels, and the reason unless the user gave their `name`.

    `texts` are the places of free text.
    """
    if name:
        return table.place(name, label_remedy()), ""
    # A column of free text is a candidate only if it has a usual name of a label.
    others = [
        place for place in places if table.names[place] and (place not in texts or plain(table.names[place]) in USUAL)
    ]
    if texts and len(others) == 1:
        return others[0], "the only one besides the text"
    return label_column(table, others if texts else places)


def have_equal_cells(table: Table, first: int, second: int) -> bool:
    """Return whether two columns have the same text in every row."""
    pairs = zip(table.columns[first], table.columns[second], strict=True)
    return all(read_cell_text(one) == read_cell_text(other) for one, other in pairs)


def choose_encoding(
    label: str,
    proposals: Mapping[str, Column | str],
    left_out: dict[str, str],
    missing: Collection[str],
    with_rare: Sequence[str] = (),
    *,
    can_keep: bool = False,
) -> Columns:
    """Return the encoding of the proposed columns, and add the reasons for the others to `left_out`.

    `missing` and `with_rare` are as for `Columns`.

    Raises:
        DataFileInvalid: no column is an input; if the user `can_keep` columns, the message says how.
    """
    left_out |= {name: reason for name, reason in proposals.items() if isinstance(reason, str)}
    columns = [column for column in proposals.values() if not isinstance(column, str)]
    if not columns:
        reasons = "".join(
            f"; {name} is left out, because {explain_left_out(name, reason) if can_keep else reason}"
            for name, reason in left_out.items()
        )
        fault = f"there is no input column besides {label}{reasons}: expected at least one"
        if can_keep and any(explain_left_out(name, reason) == reason for name, reason in left_out.items()):
            fault += f", so add a column or more rows, or describe the columns with {option('bounds')}"
            fault += f" and {option('categories')}"
        raise DataFileInvalid(fault)
    return Columns(*columns, missing=[*missing], with_rare=with_rare)
