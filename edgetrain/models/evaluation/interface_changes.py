"""Describe how the interface of a version differs from that of the one in use.

The interface is what callers depend on: the input's columns or shape, and the answer's classes. A *refusal* is a change
after which input that works today would be rejected, such as a new column. Other changes are only reported.

An interface's `takes` is its kind of input, such as rows, images or sound, and `find_served_settings` returns that
kind's settings, such as a log's channels. Its `kind` is the kind of answer, and `steps` is the shape of the places that
each get one. A *gap* is an empty cell, and `missing` has further texts that are read as one. `plain` gives the form in
which names are compared: without regard to letter case and extra spaces. Each change is described by a phrase that
follows "it".

This module does not import NumPy.
"""

from collections.abc import Sequence

from edgetrain.common.text.names import listed, plain
from edgetrain.contracts.predictions import InputColumn, ModelInterface
from edgetrain.contracts.verdicts import InterfaceChange
from edgetrain.inputs.arrays.spec import ARRAYS
from edgetrain.inputs.declarations import (
    find_served_kind,
    find_served_settings,
)
from edgetrain.inputs.images.spec import IMAGES


def describe_change(new: ModelInterface, old: ModelInterface, old_version: int) -> InterfaceChange | None:
    """Return what callers of the old version would notice, or None.

    Columns are found by name, so their order does not matter.
    """
    new_columns, old_columns = ({plain(column.name): column for column in one.columns} for one in (new, old))
    added = tuple(column.name for name, column in new_columns.items() if name not in old_columns)
    removed = tuple(column.name for name, column in old_columns.items() if name not in new_columns)
    kept = [(column, old_columns[name]) for name, column in new_columns.items() if name in old_columns]
    changed = {column.name: how for column, earlier in kept if (how := _describe_column(column, earlier))}
    refusals = [
        *_list_phrase("needs the new", ("column", "columns"), added),
        *changed.values(),
        *_describe_input(new, old),
    ]
    others = _list_phrase("no longer reads the", ("column", "columns"), removed)
    for column, earlier in kept:
        # `values` are a column's known categories. Any other is accepted, and counts as none, so this is no refusal.
        known = {*map(plain, column.values or ())}
        if known and (lost := [value for value in earlier.values or () if plain(value) not in known]):
            others.append(f"no longer knows {listed(lost)} in {column.name}")
    # Images of any size are scaled to the model's, so this is no refusal either.
    if new.takes == old.takes == IMAGES.takes and new.shape != old.shape:
        others.append(f"scales images to {_format_shape(new)} instead of {_format_shape(old)}")
    new_input, old_input = (find_served_settings(one).describe() for one in (new, old))
    if new.takes == old.takes and new_input != old_input:
        others.append(f"takes {new_input} instead of {old_input}")
    if (new.kind, new.steps) != (old.kind, old.steps):
        others.append(f"answers in another form ({new.kind})")
    # Callers compare an answer's name exactly, so another spelling is another class.
    gained = _list_others(new.labels, old.labels)
    dropped = _list_others(old.labels, new.labels)
    nouns = ("number", "numbers") if new.kind == "regression" else ("class", "classes")
    others += [*_list_phrase("answers the new", nouns, gained), *_list_phrase("no longer answers the", nouns, dropped)]
    # A position counts as moved if it has another name now, although its old one still exists.
    if any(name != other and name not in dropped for name, other in zip(old.labels, new.labels, strict=False)):
        others.append(f"has its {nouns[1]} at other positions")
    if not (refusals or others):
        return None
    effect = ""
    if refusals:
        effect = f" It refuses input that version {old_version} answers, so update its callers first."
    return InterfaceChange(
        other_version=old_version,
        added_columns=added,
        removed_columns=removed,
        changed_columns=tuple(changed),
        added_classes=gained,
        removed_classes=dropped,
        refuses_input=bool(refusals),
        summary=f"The interface differs from version {old_version}: it {'; it '.join([*refusals, *others])}.{effect}",
    )


def _describe_column(new: InputColumn, old: InputColumn) -> str | None:
    """Return why a column no longer takes all its earlier values, or None."""
    if new.kind != old.kind:
        return f"needs a {new.kind} in {new.name} instead of a {old.kind}"
    if old.unit and new.unit != old.unit:
        return f"no longer takes the unit {old.unit} in {new.name}"
    if old.takes_gaps and not new.takes_gaps:
        return f"no longer takes gaps in {new.name}"
    # `day_first` says whether 01/02/2024 is in February, and is None if the training data have not shown it.
    # A task whose times have no zone ("local") refuses those with an offset, which the old one has converted.
    if old.day_first not in (None, new.day_first) or (new.zone == "local" and old.zone not in (None, "local")):
        return f"needs another notation of the dates in {new.name}"
    return None


def _describe_input(new: ModelInterface, old: ModelInterface) -> list[str]:
    """Return why whole instances of the old version would be refused. An instance is one input of a request."""
    # Every model but a detector also takes arrays. So callers that send them depend only on the shape and on `x_range`,
    # the smallest and largest number allowed, even if the new version has another kind of input.
    if old.takes == ARRAYS.takes:
        if new.shape != old.shape:
            return [f"takes arrays of {_format_shape(new)} numbers instead of {_format_shape(old)}"]
        new_range = new.x_range
        old_range = old.x_range
        if new_range is not None and (old_range is None or new_range[0] > old_range[0] or new_range[1] < old_range[1]):
            return [f"takes only numbers from {new_range[0]:g} to {new_range[1]:g}"]
    elif new.takes != old.takes:
        return [f"takes {find_served_kind(new).short_noun} instead of {find_served_kind(old).short_noun}"]
    elif refusals := find_served_settings(new).list_refusals(find_served_settings(old)):
        return refusals
    texts = _list_others(old.missing, new.missing)
    return [f"no longer reads {listed(texts)} as a gap"] if texts else []


def _list_others(names: Sequence[str], known: Sequence[str]) -> tuple[str, ...]:
    """Return the `names` that are not among the `known` ones, in their order."""
    excluded = {*known}
    return tuple(name for name in names if name not in excluded)


def _list_phrase(verb: str, nouns: tuple[str, str], names: Sequence[str]) -> list[str]:
    """Return a list with one phrase about the `names`, or an empty one. `nouns` are the singular and the plural."""
    return [f"{verb} {nouns[len(names) > 1]} {listed(names)}"] if names else []


def _format_shape(interface: ModelInterface) -> str:
    return " x ".join(map(str, interface.shape))
