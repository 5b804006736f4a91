"""Read the labels of files from their folders, from their names, or by a pattern such as `{class}_{client}_*`.

In a pattern, `{class}` and `{client}` stand for those names, `*` for any text, and a list such as `{walk,run}` for one
of these classes. `{class}_{client}_*` gives `walk_anna_3.csv` the class `walk` and the client `anna`.

A `Found` is a file's path, its split (training, validation or test), and the names of its folders from the top down,
without that of the split. An *owner* is a client that has a top folder to itself. A `FileLabel` is a class and a
client, which is empty if the path names none.

Each function returns a `Labelling`, whose arguments are: the value of `--labels-from` that selects it, words that
complete "The classes are", words that complete "Skipped images", and the labels by path.
"""

import re
import unicodedata
from collections.abc import Sequence
from pathlib import PurePath
from typing import Final

from edgetrain.common.text.names import listed, plain
from edgetrain.common.text.option_words import option
from edgetrain.datasets.labels.base import FOLDERS, NAMES, FileLabel, Found, Labelling
from edgetrain.errors import DataFileInvalid, UsageError
from edgetrain.inputs.tables.endings import strip_table_ending

CLASS: Final = "{class}"
CLIENT: Final = "{client}"
#: The parts of a pattern that are not plain text. Each further one multiplies the time that a mismatch takes.
FIELD: Final = re.compile(r"(\{[^{}]*\}|\*+)")
MAX_FIELDS: Final = 10
#: A separator is any character other than a letter or a digit.
SEPARATOR: Final = re.compile(r"[\W_]")
EXAMPLES: Final = "'{class}_{client}_*' or '*{walk,run}*'"


def label_by_folders(files: Sequence[Found], *, has_owners: bool) -> Labelling:
    """Read `CLASS/`, or `CLIENT/CLASS/` if the folder `has_owners`."""
    class_depth = 1 if has_owners else 0
    labels = {
        # Files that are not deep enough to be in a class's folder get no label.
        path: FileLabel(folders[class_depth], folders[0] if has_owners else "")
        for path, _, folders in files
        if len(folders) > class_depth
    }
    place = "the subfolders" if has_owners else "the folders"
    return Labelling(FOLDERS, place, "outside the folders of classes", labels)


def label_by_names(files: Sequence[Found]) -> Labelling:
    """Read `CLASS.ext` and `CLASS.ID.ext`. If the files are in several folders, these are their clients."""
    tops = {path: folders[0] if folders else "" for path, _, folders in files}
    # A folder that is named like its file, as in `walk/walk.csv`, is not a client.
    has_owners = (
        all(top not in ("", strip_table_ending(path.name)) for path, top in tops.items()) and len({*tops.values()}) > 1
    )
    labels = {path: FileLabel(path.name.partition(".")[0], top if has_owners else "") for path, top in tops.items()}
    return Labelling(NAMES, "in the names of the files", "without a class", labels)


def label_by_pattern(files: Sequence[Found], pattern: str) -> Labelling:
    """Match a pattern with the end of each path, with or without its ending.

    Raises:
        UsageError: the pattern is invalid.
        DataFileInvalid: a path has two of the classes that the pattern lists.
    """
    strict = _compile_pattern(pattern, is_strict=True)
    loose = _compile_pattern(pattern, is_strict=False)
    labels = {}
    for path, _, folders in files:
        # A pattern may end as the file does, or as it did before it was compressed.
        stem = strip_table_ending(path.name)
        forms = (path.name, path.stem, stem)
        name = next(form for form in forms if pattern.lower().endswith(PurePath(form).suffix.lower()) or form == stem)
        text = unicodedata.normalize("NFC", "/".join([*folders, name]))
        # The strict form comes first. The loose one also accepts a class or client that contains a separator, such as
        # the class `walking_up` if an underscore follows `{class}` in the pattern.
        tried = {word: strict[word].fullmatch(text) or loose[word].fullmatch(text) for word in strict}
        matches = {word: match for word, match in tried.items() if match}
        if not matches:
            continue
        # A path with `walking_up` also matches the class `walking`. That is no conflict, and the longer one counts.
        longest = max(matches, key=len)
        # `plain` ignores letter case, extra spaces and the Unicode form.
        if any(plain(word) not in plain(longest) for word in matches):
            raise DataFileInvalid(f"{path} has the classes {listed([*matches])}: expected one; rename it")
        fields = matches[longest].groupdict()
        # `longest` is empty for a pattern with `{class}`, whose group then has the class.
        labels[path] = FileLabel(longest or fields["label"], fields.get("client", ""))
    return Labelling(pattern, f"those of the pattern {pattern}", f"that do not match {pattern}", labels)


def _compile_pattern(pattern: str, *, is_strict: bool) -> dict[str, re.Pattern[str]]:
    """Return a regular expression for each class that a pattern lists, or one under an empty name for `{class}`.

    If it `is_strict`, no class or client contains a separator that stands next to its field.
    """
    parts = FIELD.split(unicodedata.normalize("NFC", pattern))
    fields = parts[1::2]
    of_class = [field for field in fields if field.startswith("{") and field != CLIENT]
    words = [word.strip() for field in of_class for word in field[1:-1].split(",")]
    is_valid = of_class == [CLASS] or (len(of_class) == 1 and len(words) > 1 and all(words))
    if not is_valid or fields.count(CLIENT) > 1 or len(fields) > MAX_FIELDS:
        raise UsageError(
            f"{option('labels_from')} is {pattern!r}: expected a pattern with {CLASS} or a list of the classes, "
            f"perhaps with {CLIENT} and a few *, such as {EXAMPLES}"
        )

    def translate(at: int, word: str) -> str:
        part = parts[at]
        # The parts alternate between plain text and fields.
        if at % 2 == 0:
            return re.escape(part)
        # The separators among the two characters that touch this field. No name ever contains a slash.
        beside = SEPARATOR.findall(parts[at - 1][-1:] + parts[at + 1][:1]) if is_strict else []
        name = f"[^/{re.escape(''.join(beside))}]+?"
        if part in of_class:
            return re.escape(word) or f"(?P<label>{name})"
        if part == CLIENT:
            return f"(?P<client>{name})"
        return ".*?"

    return {
        word: re.compile("(?:.*/)?" + "".join(translate(at, word) for at in range(len(parts))), re.IGNORECASE)
        for word in ([""] if of_class == [CLASS] else words)
    }
