"""Match the classes and the inputs of two versions of a task by name.

When a task gets new columns or categories, its inputs move. `match_columns` expresses each input of the old model as a
linear function of the new inputs, so that the old model can be given the new examples. Where that loses something, an
`Inexact` says why, and which examples it concerns.

Stored examples are not standardised: a model does that itself. So a column's mean matters here only as the value that
fills its gaps.

Comparisons and evaluations use this to measure an old version on the task's current test set. `models/warm_start/` uses
it to carry an old version's weights into a new model.

An *input* is one number of an example, and a *place* is a position in a list. A column (`columns.py`) gives one or more
inputs: a number gives one, a category one for each value, a date one or two for each part, and a text one for each
*bucket* of hashed words. `column.scales` has the (mean, deviation) of each. A *gap* is a missing value. If
`column.gaps` is true, one further input follows, the *mark*, which is 1 for a gap. The tokens of texts come last.
"""

from collections import Counter
from collections.abc import Callable, Hashable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import accumulate, count, product

import numpy as np
import numpy.typing as npt

from edgetrain.common.array_types import Array
from edgetrain.common.text.names import listed, plain
from edgetrain.common.text.values import number_of
from edgetrain.contracts import TaskSpec
from edgetrain.contracts.columns import NO_TOKEN
from edgetrain.inputs.answers import answers_among
from edgetrain.inputs.tables.columns import TREND, Category, Column, Columns, Date, Number, Text


@dataclass(frozen=True)
class NameMatch:
    """Two lists of names. `places` has the position of each old name among the new ones, or None if it was removed."""

    old: tuple[str, ...]
    new: tuple[str, ...]
    places: tuple[int | None, ...]

    @property
    def pairs(self) -> dict[int, int]:
        """Return the new position for the old position of each name that remains."""
        return {old_place: place for old_place, place in enumerate(self.places) if place is not None}

    @property
    def added(self) -> tuple[str, ...]:
        """Return the names that only the new list has."""
        kept = set(self.places)
        return tuple(name for place, name in enumerate(self.new) if place not in kept)

    @property
    def removed(self) -> tuple[str, ...]:
        """Return the names that only the old list has."""
        return tuple(name for name, place in zip(self.old, self.places, strict=True) if place is None)

    @property
    def is_same(self) -> bool:
        """Return whether both lists have the same names in the same order, however they are spelled."""
        return self.places == tuple(range(len(self.new)))


@dataclass(frozen=True)
class OldInput:
    """An input of the old model: `offset` plus the new inputs at the positions in `factors`, each times its factor."""

    factors: Mapping[int, float] = field(default_factory=dict)
    offset: float = 0.0


@dataclass(frozen=True)
class Inexact:
    """Why an old input may be wrong in some examples.

    An example may be affected if it has all the values in `where`, which maps the position of a new input to a value.
    If `where` is empty, all examples may be.
    """

    reason: str
    where: Mapping[int, float] = field(default_factory=dict)
    #: True if only data with gaps that no input marks are affected.
    needs_unmarked_gaps: bool = False

    def find_rows(self, x: Array) -> Array:
        """Return for each of the new model's examples whether it may be affected."""
        return np.asarray((x.reshape(len(x), -1)[:, [*self.where]] == np.array([*self.where.values()], x.dtype)).all(1))


@dataclass(frozen=True)
class InputMatch:
    """How the inputs of an old model follow from those of a new one.

    `inputs` has a formula for each old input, in their order. An input that was removed gets its mean as a constant.
    `added` and `removed` are phrases for messages, such as `column Heat` and `category D of Line`.
    """

    old: Columns
    new: Columns
    inputs: tuple[OldInput, ...]
    added: tuple[str, ...]
    removed: tuple[str, ...]
    inexact: tuple[Inexact, ...]

    @property
    def keeps_places(self) -> bool:
        """Return whether each input has the same position in both models."""
        # An input's first factor is that of the new input from which it is copied. A removed one has none.
        return [next(iter(one.factors), None) for one in self.inputs] == [*range(self.new.width)]

    @property
    def keeps_test_rows(self) -> bool:
        """Return whether sites and devices choose the same test rows for both models.

        They choose a row by a hash of its inputs, without the inputs that `Columns.added` names. So the remaining ones
        must be the same, in the same order.
        """
        # Dropping inputs from a row of their own positions gives the positions that remain.
        old, new = (one.drop_added(np.arange(one.width)[None])[0].tolist() for one in (self.old, self.new))
        return [next(iter(self.inputs[at].factors), None) for at in old] == [*new]

    def encode_for_old(self, x: Array) -> npt.NDArray[np.float32]:
        """Convert examples of the new model to those of the old one, [rows, inputs].

        They are exact except as `inexact` says.
        """
        flat = x.reshape(len(x), self.new.width)
        old = np.empty((len(x), self.old.width), np.float32)
        for place, old_input in enumerate(self.inputs):
            old[:, place] = (
                flat[:, [*old_input.factors]] @ np.array([*old_input.factors.values()], np.float64) + old_input.offset
            )
        return old


def match_names(old: Sequence[str], new: Sequence[str], *, are_values: bool = True) -> NameMatch:
    """Match names that are equal, or else differ only in spelling.

    If they `are_values`, `1.0` is also `1`, and `yes` is `true`.
    """
    # Each function turns a list of names into keys to compare. The key None matches nothing. `plain` ignores case,
    # extra spaces and Unicode forms.
    spellings: list[Callable[[Sequence[str]], Sequence[Hashable]]] = [list, lambda names: [*map(plain, names)]]
    if are_values:
        spellings += [lambda names: [*map(number_of, names)], _read_answers]
    # Equal lists match by position, even if a name occurs twice.
    pairs = {place: place for place in range(len(old))} if [*old] == [*new] else {}
    # From the strictest comparison to the loosest. Each sees only the names that are still unmatched.
    for spell in spellings:
        before = _place_unique(spell(old), {*pairs})
        after = _place_unique(spell(new), {*pairs.values()})
        pairs |= {place: after[key] for key, place in before.items() if key in after}
    return NameMatch(tuple(old), tuple(new), tuple(map(pairs.get, range(len(old)))))


def match_classes(old: TaskSpec, new: TaskSpec) -> NameMatch:
    """Match the classes of two models, or the names of the numbers that they predict."""
    return match_names(old.labels, new.labels)


def find_columns(spec: TaskSpec) -> Columns | None:
    """Return a model's columns, or its named inputs as columns of numbers. None: its inputs have no names."""
    if (table := spec.input_spec.columns) is not None:
        return Columns.of_json(table)
    names = spec.input_spec.names
    return Columns(*map(Number, names)) if names else None


def match_inputs(old: TaskSpec, new: TaskSpec) -> InputMatch | None:
    """Match the inputs of two models. None: those of one have no names, so only their positions can be compared."""
    before = find_columns(old)
    after = find_columns(new)
    return None if before is None or after is None else match_columns(before, after)


def match_columns(old: Columns, new: Columns) -> InputMatch:
    """Match two encodings of a table.

    A column of another kind, unit or number of buckets counts as removed and added.
    """
    names = match_names(old.names, new.names, are_values=False)
    # The position of each new column's first input.
    begins = [0, *accumulate(len(column.scales) + column.gaps for column in new.columns)]
    inputs = list[OldInput]()
    inexact = list[Inexact]()
    added = [f"column {name}" for name in names.added]
    removed = list[str]()
    for before, place in zip(old.columns, names.places, strict=True):
        change = "was removed" if place is None else _explain_other_meaning(before, new.columns[place])
        # The new examples say nothing about such a column, so its old inputs get their means, and count as no gap.
        if place is None or change:
            inputs += [OldInput(offset=mean) for mean, _ in before.scales]
            if before.gaps:
                inputs.append(OldInput())
            inexact.append(Inexact(f"column {before.name} {change}"))
            if place is None:
                removed.append(f"column {before.name}")
            else:
                added.append(f"column {before.name} (it {change})")
            continue
        after = new.columns[place]
        parts = match_names(_name_inputs(before), _name_inputs(after))
        inputs += _derive_inputs(before, after, parts, begins[place])
        inexact += _list_inexact(before, after, parts, begins[place])
        added += _describe_parts(after, parts.added, has_mark=after.gaps and not before.gaps)
        removed += _describe_parts(before, parts.removed, has_mark=before.gaps and not after.gaps)
    if old.tokenizer is not None:
        inputs += _derive_tokens(old, new, names)
        if old.tokenizer != new.tokenizer:
            inexact.append(Inexact("the task no longer has the older version's tokenizer"))
    if old.tokenizer != new.tokenizer:
        added += [f"the tokens of {text.name}" for text in new.texts if new.tokenizer]
        removed += [f"the tokens of {text.name}" for text in old.texts if old.tokenizer]
    # `missing` has further texts that stand for a gap, such as `-999`. The stored examples no longer show them.
    if texts := sorted({*old.missing} ^ {*new.missing}):
        inexact.append(Inexact(f"only one of the versions reads {listed(texts)} as a gap"))
    return InputMatch(old, new, tuple(inputs), tuple(added), tuple(removed), tuple(inexact))


def _derive_tokens(old: Columns, new: Columns, names: NameMatch) -> Iterator[OldInput]:
    """Yield the formula for each old token, in the order of an example. Ids mean the same only for one tokenizer."""
    # For each new text with the same tokens: its position among the columns -> the position of its first token.
    texts = [place for place, column in enumerate(new.columns) if isinstance(column, Text)]
    firsts = dict(zip(texts, count(new.width - new.token_inputs))) if old.tokenizer == new.tokenizer else {}
    places = [place for column, place in zip(old.columns, names.places, strict=True) if isinstance(column, Text)]
    for token, place in product(range(old.token_inputs // len(places)), places):
        yield OldInput({firsts[place] + token * len(texts): 1.0}) if place in firsts else OldInput(offset=NO_TOKEN)


def _read_answers(names: Sequence[str]) -> list[bool | None]:
    """Return True for each name that means yes, False for each that means no, and None for any other."""
    answers = answers_among(names)
    return [answers.get(plain(name)) for name in names]


def _place_unique(keys: Sequence[Hashable], taken: set[int]) -> dict[Hashable, int]:
    """Return the position of each key that occurs only once outside the `taken` positions."""
    free = [(key, place) for place, key in enumerate(keys) if key is not None and place not in taken]
    counts = Counter(key for key, _ in free)
    return {key: place for key, place in free if counts[key] == 1}


def _explain_other_meaning(old: Column, new: Column) -> str | None:
    """Return why a column's inputs mean something else now, as a phrase that follows its name, or None."""
    if type(old) is not type(new):
        return f"was a {type(old).__name__.lower()} and is now a {type(new).__name__.lower()}"
    if isinstance(old, Number) and isinstance(new, Number) and old.unit and new.unit and old.unit != new.unit:
        return f"was in {old.unit} and is now in {new.unit}"
    if isinstance(old, Text) and isinstance(new, Text) and old.buckets != new.buckets:
        return f"had {old.buckets:,} buckets and now has {new.buckets:,}"
    return None


def _name_inputs(column: Column) -> list[str]:
    """Return a name for each input of a column, except for its mark of gaps."""
    if isinstance(column, Text):
        return [f"bucket {at}" for at in range(column.buckets)]
    if isinstance(column, Date):
        # `TREND`, the year, is one input. A part that repeats, such as the hour, is two.
        return [part + wave for part in column.parts for wave in ([""] if part == TREND else [" sine", " cosine"])]
    return [*map(str, column.values)] if isinstance(column, Category) else ["number"]


def _describe_parts(column: Column, names: Sequence[str], *, has_mark: bool = False) -> list[str]:
    """Return phrases for these inputs of a column, such as `category D of Line` or `the hour of Date`.

    `names` are from `_name_inputs`. A sine and its cosine give one phrase. `has_mark` adds one for the mark of gaps.
    """
    parts = [f"category {name}" if isinstance(column, Category) else f"the {name.split()[0]}" for name in names]
    if has_mark:
        parts.append("the gaps")
    return [f"{part} of {column.name}" for part in dict.fromkeys(parts)]


def _derive_inputs(old: Column, new: Column, parts: NameMatch, begin: int) -> Iterator[OldInput]:
    """Yield the formula for each old input of a column whose new inputs start at `begin`.

    `parts` matches the column's old inputs to its new ones. If the two versions fill a gap with different means, the
    new mark corrects the difference.
    """
    scales = new.scales
    mark = begin + len(scales)
    for (mean, _), place in zip(old.scales, parts.places, strict=True):
        if place is None:
            yield OldInput(offset=mean)
        else:
            # In a gap, the new input has the new mean and the mark is 1, so adding this times the mark gives the old
            # mean. Examples have both means as float32.
            refill = float(np.float32(mean)) - float(np.float32(scales[place][0]))
            factors = {begin + place: 1.0}
            if new.gaps and refill:
                factors[mark] = refill
            yield OldInput(factors)
    if old.gaps:
        yield OldInput({mark: 1.0} if new.gaps else {})


def _list_inexact(old: Column, new: Column, parts: NameMatch, begin: int) -> Iterator[Inexact]:
    """Yield what the new inputs of a column, which start at `begin`, do not say about its old ones."""
    # `filled` has the values that the new inputs have in a gap, and `mark` is the position of the input that marks one.
    filled = {begin + place: mean for place, (mean, _) in enumerate(new.scales)}
    mark = begin + len(filled)
    scales = old.scales
    if parts.removed:
        # A removed category looks like an unknown one: it sets no input, and is not a gap.
        unknown = {}
        if isinstance(new, Category):
            unknown = dict(filled)
            if new.gaps:
                unknown[mark] = 0.0
        yield Inexact(f"the task no longer has {listed(_describe_parts(old, parts.removed))}", unknown)
    if isinstance(old, Date) and isinstance(new, Date) and old.zone and new.zone and old.zone != new.zone:
        yield Inexact(f"the time zone of {old.name} was {old.zone} and is now {new.zone}")
    # A number without a mean refuses gaps, so the new examples have none.
    if isinstance(new, Number) and new.mean is None:
        return
    if isinstance(old, Number) and old.mean is None:
        # Without a mark, a gap can be recognised only by the value that has filled it.
        yield Inexact(
            f"the older version refuses gaps in {old.name}", {mark: 1.0} if new.gaps else filled, not new.gaps
        )
    # The new examples do not show which values were filled in, and the old model expects a mark or another filling.
    elif not new.gaps and (
        old.gaps or any(scales[place][0] != filled[begin + new_place] for place, new_place in parts.pairs.items())
    ):
        yield Inexact(
            f"gaps in {old.name} are not marked, and the versions encode them differently",
            filled,
            needs_unmarked_gaps=True,
        )
