"""Read a client's folder with its trainer's own `read`, and hold out its test set.

The trainer is the user's code, so its examples may be any object. Edgetrain only counts them, and chooses test examples
by their positions (docs/own_trainer.md#read-your-own-files).

`OwnData` refers to the object that `read` returns, or to some of its items, and knows only its length and its class. A
*split* is the part of the data for training, validation or testing. *Notes* are sentences for the owner of the data.
"""

from dataclasses import replace
from pathlib import Path
from typing import Final

from edgetrain.common.text.folders import METADATA, folders_in, shown_in
from edgetrain.common.text.option_words import option
from edgetrain.datasets.holdout.train_test_split import HoldOut, own_test_set
from edgetrain.datasets.one_client import ClientExamples
from edgetrain.datasets.splits import NO_TEST, SPLIT_NAMES, TRAINED_ON, Split, resembles_held_out
from edgetrain.errors import DataFileInvalid, UsageError
from edgetrain.models.runtime.own_data import OwnData, Reader
from edgetrain.models.runtime.programs import SelfTrainingProgram
from edgetrain.notes import keep_code

#: The end of messages that say how to get a test set.
FOR_METRICS: Final = "give read the parameter `split`, or the folder only the subfolders train and test"


def read_own(
    program: SelfTrainingProgram,
    folder: Path,
    reader: Reader,
    hold_out: HoldOut,
    *,
    has_share: bool = False,
    may_be_empty: bool = False,
) -> ClientExamples:
    """Run the trainer's `read`, and return a client's examples as `OwnData`, with empty labels.

    The test set is what `read` returns for its parameter `split`, or else for a subfolder such as `test`. Otherwise
    `hold_out` chooses items by their positions, if the object is indexed by number. No item is accessed.

    Args:
        program: The trainer.
        folder: The client's folder.
        reader: The client for which `read` runs.
        hold_out: The rule for the test set, if the data have none of their own.
        has_share: Whether the user has chosen that rule, so that it must not be ignored.
        may_be_empty: Whether a folder without examples is accepted.

    Raises:
        DataFileInvalid: `read` fails, or returns no examples. The message may quote the files, so it is only for the
            owner.
        UsageError: `hold_out` was chosen, and cannot be applied.
    """
    if not folder.is_dir():
        raise DataFileInvalid(f"{folder} is not a folder: expected the one that the trainer's read gets")
    # `places` are the folders to train and to test on, or None if the data have no test set of their own. A `read` with
    # the parameter `split` gets the same folder for both.
    places, notes = ((folder, folder), []) if program.reads_splits else _split_folders(folder)
    if places is not None and has_share:
        # This is the `UsageError` for a `test_share` with data that have their own test set.
        raise own_test_set()
    place = folder if places is None else places[0]
    folders_by_split = {"train": place}
    if places is not None:
        folders_by_split["test"] = places[1]
    training, *tests = program.read(folders_by_split, reader)
    if not len(training) and not may_be_empty:
        raise DataFileInvalid(f"the trainer's read returns no examples for {place}: expected at least one to train on")
    kind = training.kind
    if training.is_loader:
        notes.append(f"read returns a {kind}, so its batches count as examples: return its dataset to count those")
    # Without a test folder, the test set starts as an object with no items.
    test = tests[0] if tests else OwnData(training.reading, 0)
    # The two empty dicts are the labels of the training and the test examples, which only the trainer knows.
    examples = ClientExamples(training, {}, test, {}, tuple(notes))
    if places is not None or not len(training) or not hold_out.share:
        return examples
    if not training.is_divisible:
        why = f"read returns a {kind}, which is not indexed by number"
        if has_share:
            raise UsageError(f"{option('test_share')} cannot be used, because {why}: leave it out, and {FOR_METRICS}")
        return replace(examples, notes=(*notes, f"Nothing is measured, because {why}: {FOR_METRICS}"))
    held = hold_out.mark_tests(reader.name, training)
    # If the draw would leave a side empty, all examples train.
    return examples.split_off_test(held) if held.any() and not held.all() else examples


def _split_folders(folder: Path) -> tuple[tuple[Path, Path] | None, list[str]]:
    """Return the subfolders to train and to test on, and notes for the owner.

    The pair of subfolders is None unless the folder has nothing but its splits.
    """
    folders = [one for one in folders_in(folder) if one.name not in METADATA]
    named = {SPLIT_NAMES[one.name.lower()]: one for one in folders if one.name.lower() in SPLIT_NAMES}
    # Splits need a training folder and at least one other. Otherwise `read` gets the whole folder, and a note names
    # each subfolder that looks like a test set. `keep_code` gives that text the code of `TRAINED_ON`, by which programs
    # recognise the note.
    if Split.TRAINING not in named or len(named) == 1:
        return None, [
            keep_code(f"{TRAINED_ON}: {one.name}", TRAINED_ON) for one in folders if resembles_held_out(one.name)
        ]
    if others := sorted({*folders, *shown_in(folder)} - {*named.values()}):
        return None, [f"The subfolders of {folder} are not taken as splits, because it also has {others[0].name}"]
    # The second split can then only be the validation folder, which serves as the test set.
    if Split.TEST not in named:
        return (named[Split.TRAINING], named[Split.VALIDATION]), [NO_TEST]
    unused = [f"{named[Split.VALIDATION]} is neither trained nor tested on"] if Split.VALIDATION in named else []
    return (named[Split.TRAINING], named[Split.TEST]), unused
