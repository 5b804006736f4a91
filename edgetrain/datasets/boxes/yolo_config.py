"""Read what describes a YOLO data set: Ultralytics' `data.yaml`, Darknet's `obj.data`, or only a list of classes.

YOLO's label files have only the numbers of classes. A *description* is a `data.yaml` or `obj.data`, which names the
classes and locates the splits. An *owner* is a site or a device, whose folder is read for an existing task. *Remarks*
are sentences for the user about what was assumed or skipped. Names are compared by `plain`, which ignores letter case
and extra spaces.
"""

import re
import reprlib
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

from edgetrain.common.text.json_reading import MAX_NESTING
from edgetrain.common.text.names import listed, plain
from edgetrain.common.text.values import whole_of
from edgetrain.datasets.boxes.formats import YOLO, find_formats, refusal
from edgetrain.datasets.boxes.image_folder import Places
from edgetrain.datasets.boxes.label_files import TextFiles
from edgetrain.datasets.splits import WORDS, Split
from edgetrain.errors import DataFileInvalid

YAML: Final = (".yaml", ".yml")
CONFIGS: Final = (*YAML, ".data")
#: The usual names of a description, which are preferred if a folder has several, and read even if they are damaged.
USUAL: Final = ("data", "dataset", "obj")
#: Extensions and names of files with one class on each line.
NAMES: Final = (".names", ".labels", "classes.txt", "labels.txt", "names.txt")
#: A file with an unusual name counts as a description only if it has the setting `names`.
NAMES_KEY: Final = re.compile(rb"names[\"']?\s*[:=]")
NUMBERED_AS_TASK: Final = "Folders without classes.txt or data.yaml, whose labels are taken to have the task's numbers"
OTHER_LIST: Final = "Skipped lists of classes that differ from {file}, whose numbers all label files must use"
#: YAML is parsed slowly. A thousand classes take some 30,000 characters.
MAX_YAML_CHARACTERS: Final = 1_000_000
#: YAML's ways to write that there is no value.
NOTHING: Final = ("", "~", "null", "Null", "NULL", "None")


@dataclass(frozen=True)
class YoloConfig:
    """The content of `file`: the classes by number, and each split's folders or lists as written, relative to `base`.

    `keypoints`: a box is followed by the points of a pose.
    """

    file: Path
    names: Mapping[int, str]
    splits: Mapping[Split, Sequence[str]] = field(default_factory=dict)
    base: str = ""
    keypoints: bool = False


def find_config(folder: Path, files: Sequence[Path], texts: TextFiles, otherwise: Sequence[str] = ()) -> YoloConfig:
    """Return what describes a data set's classes and splits.

    That is the description nearest to the top of the folder, or else a list of classes, or else `otherwise`.

    Args:
        folder: The data set's folder.
        files: All files below it.
        texts: Reads them, and receives the remarks.
        otherwise: The task's classes, if the folder is an owner's. The labels may then use their numbers.

    Raises:
        DataFileInvalid: the folder has no description or several, or the description is invalid.
    """
    configs = [
        file
        for file in files
        if file.suffix.lower() in CONFIGS
        # Without its zero bytes, a file in UTF-16 matches the pattern too.
        and (file.stem.lower() in USUAL or NAMES_KEY.search(texts.body(file).replace(b"\0", b"")))
    ]
    if configs:
        top = min(len(file.parts) for file in configs)
        configs = [file for file in configs if len(file.parts) == top]
        configs = [file for file in configs if file.stem.lower() in USUAL] or configs
        if len(configs) > 1:
            raise DataFileInvalid(
                f"{folder} has several descriptions ({listed([str(file) for file in configs])}): "
                "choose one with --yolo FILE"
            )
        config = read_config(configs[0], texts)
        # In an owner's folder, a list of classes that contradicts the description gets a remark, and is not used.
        for file in filter(is_list_of_classes, files if otherwise else ()):
            listed_names = texts.text(file).splitlines()
            if any(
                plain(name) not in ("", plain(config.names.get(number, ""))) for number, name in enumerate(listed_names)
            ):
                texts.remark(OTHER_LIST.format(file=config.file.name), file)
        return config
    lists = {file: _lines(file, texts) for file in files if is_list_of_classes(file)}
    if not lists and otherwise:
        texts.remarks.add(NUMBERED_AS_TASK, listed([f"{number} {name}" for number, name in enumerate(otherwise)]))
        # This is not a real file. Its name appears in errors, as in "class 7 is not in the task".
        return YoloConfig(folder / "the task", dict(enumerate(otherwise)))
    if not lists:
        lack = "has no data.yaml, obj.data, obj.names or classes.txt: expected one that names the classes"
        if YOLO in find_formats(folder):
            raise DataFileInvalid(f"{folder} {lack}; classes.txt has one name on each line, beginning with class 0")
        # `refusal` names the format that the folder has instead, if it recognises one.
        raise refusal(folder, YOLO, lack)
    longest = max(lists, key=lambda file: len(lists[file]))  # a labelling tool adds new classes at the end
    for other, names in lists.items():
        if any(plain(name) != plain(lists[longest].get(number, "")) for number, name in names.items()):
            raise DataFileInvalid(f"{longest} and {other} name different classes: expected the same list in both")
    return YoloConfig(longest, lists[longest])


def is_list_of_classes(file: Path) -> bool:
    """Return whether a file has a usual name for a list of classes."""
    return file.suffix.lower() in NAMES or file.name.lower() in NAMES


def read_config(file: Path, texts: TextFiles) -> YoloConfig:
    """Read a description. Its other settings are not used; in particular, the script in `download` is never run.

    Raises:
        DataFileInvalid: it is invalid, or of another format.
    """
    if is_list_of_classes(file):
        return YoloConfig(file, _lines(file, texts))
    if file.suffix.lower() not in CONFIGS:
        raise refusal(file, YOLO, "does not describe a YOLO data set: expected its folder, data.yaml or obj.data")
    text = texts.text(file)
    settings = _yaml(file, text) if file.suffix.lower() in YAML else _darknet(text)
    names = _names(file, settings.get("names"), texts)
    # Ultralytics calls the number of classes `nc`, and Darknet `classes`. `whole_of` parses an integer.
    count = settings.get("nc", settings.get("classes"))
    # If the classes' numbers have gaps, the count may be that of the names or that of all numbers.
    if isinstance(count, str) and count not in NOTHING and whole_of(count) not in (len(names), max(names) + 1):
        raise DataFileInvalid(
            f"{file}: the number of classes is {reprlib.repr(count)}, but {len(names)} are named: "
            "expected the same number"
        )
    splits: dict[Split, list[str]] = {}
    for key, value in settings.items():
        # `WORDS` maps keys such as `train`, `val` and `valid` to their split.
        if key in WORDS and (paths := _paths(file, key, value)):
            splits.setdefault(WORDS[key], []).extend(paths)
    base = _paths(file, "path", settings.get("path", ""))
    return YoloConfig(file, names, splits, base[0] if base else "", "kpt_shape" in settings)


def _darknet(text: str) -> dict[str, Any]:
    """Parse the lines `key = value` of an `obj.data`."""
    pairs = (line.partition("=") for line in text.splitlines())
    return {key.strip().lower(): value.strip().strip('"') for key, _, value in pairs}


def _yaml(file: Path, text: str) -> dict[str, Any]:
    """Parse YAML with all values as text: a class may be called `no` or `010`."""
    import yaml

    if len(text) > MAX_YAML_CHARACTERS:
        raise DataFileInvalid(
            f"{file} is too long for a description: expected at most {MAX_YAML_CHARACTERS:,} characters"
        )

    # `BaseLoader` builds only strings, lists and dicts. This one also refuses repeated keys and deep nesting.
    class Loader(yaml.BaseLoader):  # type: ignore[misc]  # it has no types
        def construct_mapping(self, node: Any, deep: bool = False) -> Any:
            mapping = super().construct_mapping(node, deep)
            if len(mapping) < len(node.value):
                raise yaml.MarkedYAMLError(problem="a key occurs twice", problem_mark=node.start_mark)
            return mapping

        def fetch_flow_collection_start(self, token_class: Any) -> None:
            if self.flow_level >= MAX_NESTING:  # the scanner looks at every open bracket for each token
                raise yaml.MarkedYAMLError(
                    problem=f"it has more than {MAX_NESTING} levels", problem_mark=self.get_mark()
                )
            super().fetch_flow_collection_start(token_class)

    try:
        # YAML does not allow tabs or no-break spaces as indentation, so they become spaces.
        settings = Loader(text.expandtabs(2).replace("\u00a0", " ")).get_single_data()
    except (
        yaml.YAMLError,
        RecursionError,
        ValueError,
        OverflowError,
    ) as error:  # the last two: an escape beyond Unicode
        mark = getattr(error, "problem_mark", None)
        problem = getattr(error, "problem", None) or "it is not plain text"
        raise DataFileInvalid(
            f"{file}{f', line {mark.line + 1}' if mark else ''}: the YAML is invalid ({problem}): "
            "expected train, val and names"
        ) from error
    return {key.lower(): value for key, value in settings.items()} if isinstance(settings, dict) else {}


def _paths(file: Path, key: str, value: object) -> list[str]:
    """Return the paths in a setting that has one path, a list of them, or no value."""
    paths: list[Any] = value if isinstance(value, list) else [value]
    if not all(isinstance(path, str) for path in paths):
        raise DataFileInvalid(f"{file}: {key} is not a path: expected a folder or a list of images, or several of them")
    return [path.strip() for path in paths if path.strip() not in NOTHING]


def _names(file: Path, names: object, texts: TextFiles) -> dict[int, str]:
    """Return the classes of a list, a map from numbers, or a file."""
    if isinstance(names, str) and names not in NOTHING:
        # The path may have been written on another machine, so `Places` also tries it without its first parts.
        found = Places([file.parent, file.parent.parent]).find(names)
        if found is None or not found.is_file():
            raise DataFileInvalid(f"{file}: names is {reprlib.repr(names)}: expected an existing file with the classes")
        return _lines(found, texts)
    pairs: list[tuple[Any, Any]] = []
    if isinstance(names, dict):
        pairs = [*names.items()]
    elif isinstance(names, list):
        pairs = [*enumerate(names)]
    by_number: dict[int, str] = {}
    for key, name in pairs:
        number = whole_of(key)
        if number is None or number < 0 or number in by_number or not isinstance(name, str) or not name.strip():
            raise DataFileInvalid(
                f"{file}: entry {reprlib.repr(key)} of names is invalid: expected a list of names, or `0: "
                "name` for each class"
            )
        by_number[number] = name.strip()
    if not by_number:
        raise DataFileInvalid(f"{file} has no names: expected the classes, such as `names: [cat, dog]`")
    return dict(sorted(by_number.items()))


def _lines(file: Path, texts: TextFiles) -> dict[int, str]:
    """Return the classes by their lines, counted from 0. Empty lines count, as they do in Darknet."""
    names = {number: line.strip() for number, line in enumerate(texts.text(file).splitlines()) if line.strip()}
    if not names:
        raise DataFileInvalid(f"{file} is empty: expected the name of one class on each line")
    return names
