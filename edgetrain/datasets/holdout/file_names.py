"""Read what the names of images and sounds say about their sources (ADR 61).

A file's *original* is the name that it had before it was exported or augmented. Its *series* is the clip, person or
recording that its name or its subfolder gives. Plain numbering, as in `cat.123.jpg` or `IMG_0042.JPG`, gives neither.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Collection, Sequence
from typing import Final, NamedTuple

from edgetrain.common.text.names import plain
from edgetrain.common.text.option_words import option
from edgetrain.datasets.holdout.sources import NO_SOURCES
from edgetrain.errors import UsageError

_CHANGES: Final = (
    r"aug(?:ment(?:ed|ation)?)?|(?:[hv]|horizontal_?|vertical_?)?flip(?:ped)?(?:_?(?:lr|tb|ud|h|v))?|mirror(?:ed)?"
    r"|rot(?:ated?|ation)?|\d+deg\w*|new\d+deg\w*|bright(?:er|ness|ened)?|dark(?:er|ened)?|contrast|blur(?:red)?"
    r"|nois[ey]|crop(?:ped)?|zoom(?:ed)?|shift(?:ed)?|shear(?:ed)?|resized|scaled|pitch|stretch(?:ed)?|speed"
    r"|copy|orig(?:inal)?"
)
#: What Roboflow and Augmentor append to a name, and the marks of an altered copy at its end or its start.
EXPORTED: Final = re.compile(r"(?:_(?:jpe?g|png|bmp|webp|tiff?))*\.rf\.[0-9a-z]+$|\.(?:jpe?g|png)_[0-9a-f-]{36}$")
CHANGED: Final = re.compile(
    rf"(?<=\d)(?:[ _.-]+(?:{_CHANGES})(?:[ _-]?\(?-?\d+(?:\.\d+)?\)?)?)+$"
    rf"|(?:[ _.-]+(?:{_CHANGES})(?:-?\d{{1,3}}| \(\d+\))?)+$"
    rf"|^(?:copy (?:\(\d+\) )?of |(?:(?:{_CHANGES})\d{{0,3}}[_-])+(?=.*[^\W\d_]))"
)
#: Keras numbers the copies of its n-th image `aug_n_RANDOM`. If n is always 0, each was augmented by itself.
NUMBERED_COPY: Final = re.compile(r"(aug(?:mented)?_+\d+)_\d+")
#: The group is the clip, which may be empty.
FRAME: Final = re.compile(
    r"(.*?)(?:(?<![a-z])(?:frame|frm|slice)[ _.-]*|[_.](?:mp4|mov|avi|mkv|webm|m4v)[_-]+|(?<=\d)[_-]f)\d+(?![a-z]).*"
)
_CLIPS: Final = "video|vid|clip|sequence|seq|session|recording|rec"
_MEMBERS: Final = f"patient|pat|subject|subj|sub|person|participant|speaker|spk|user|case|lesion|study|scene|{_CLIPS}"
#: A word for a person or a recording, with a number, and more after it. The group ends with that number.
MEMBER: Final = re.compile(rf"(.*?(?<![a-z])(?:{_MEMBERS})[ _-]?\d+)(?!\d)[ _.-]*[^\W_].*")
#: The names in ESC-50, Speech Commands, UrbanSound, LibriSpeech and RAVDESS. The group is the recording or speaker.
KNOWN_SOUNDS: Final = tuple(
    map(
        re.compile,
        (r"\d-(\d+)-[a-z](?:-\d+)?", r"(\w+)_nohash_\d+", r"(\d+)-\d+-\d+(?:-\d{1,3})?", r"(?:\d\d-){6}(\d\d)"),
    )
)
DATE: Final = re.compile(r"(?<!\d)(?:19|20)\d\d[_.-]?[01]\d[_.-]?[0-3]\d(?!\d)")
FIELDS: Final = re.compile(r"[^\W_]+")
COUNTER: Final = re.compile(r"[a-z]?\d+|[a-z]")
#: Subfolders and prefixes are taken for sources only if there are this many. Fewer are rather batches or origins.
MIN_GUESSED: Final = 5


class NamedFile(NamedTuple):
    """What is known of a file without reading it.

    Attributes:
        stem: its name without the ending.
        label: its class, if it has one.
        origin: the client that its folder or a table names, if any.
        subfolder: its folders that are neither a class, a client nor a split.
        source: its source, if a table names that.
    """

    stem: str
    label: str = ""
    origin: str = ""
    subfolder: str = ""
    source: str = ""


class Naming(NamedTuple):
    """What a file's name says. `original` and `series` are empty if it says nothing about them."""

    original: str
    series: str
    is_frame: bool


def are_source_folders(folders: Collection[tuple[str, str]]) -> bool:
    """Return whether the inner folders of these pairs are clips or people, such as `clip03`, and not classes.

    People who are in several outer folders may be the classes, as at two doors that recognise faces.
    """
    inner = [name.lower() for _, name in folders]
    words = _MEMBERS if len({*inner}) == len(inner) else _CLIPS
    return len(inner) >= MIN_GUESSED and all(re.fullmatch(rf"(?:{words})[ _-]?\d+", name) for name in inner)


def refuse_source_column(column: str | None, why: str) -> None:
    """Raise `UsageError` if the user names a column of sources, which these data cannot have."""
    if column not in (None, NO_SOURCES):
        raise UsageError(
            f"{option('sources')} is {column}, but {why}: leave it out, so that sources are found from the files' "
            f"names and contents, or give {option('sources', NO_SOURCES)}"
        )


def read_names(files: Sequence[NamedFile], *, are_sounds: bool = False) -> list[Naming]:
    """Return what each file's name says, among the names of the others."""
    stems = [file.stem.lower() for file in files]
    exported = [EXPORTED.sub("", stem) or stem for stem in stems]
    known = {*exported}
    # What is left must name a photograph: by a number, or as another file does. `corn_crop7` is no copy of `corn`.
    bare = [
        name if (name := CHANGED.sub("", stem)) in known or any(map(str.isdigit, name)) else stem for stem in exported
    ]
    numbered = [NUMBERED_COPY.fullmatch(stem) for stem in stems]
    if len({match[1] for match in numbered if match}) > 1:
        bare = [match[1] if match else name for match, name in zip(numbered, bare, strict=True)]
    # Equal numbers in other classes, clients or subfolders are other photographs.
    originals = ["/".join([*file[1:4], name]) for file, name in zip(files, bare, strict=True)]
    altered = {original for original, name, stem in zip(originals, bare, stems, strict=True) if name != stem}
    files = [file._replace(stem=name) for file, name in zip(files, bare, strict=True)]
    stated = [_read_series(file, are_sounds=are_sounds) for file in files]
    guessed = _guess_by_subfolders(files) or _guess_by_prefixes(files, are_sounds=are_sounds) or [""] * len(files)
    return [
        Naming(original if original in altered else "", series or guess, is_frame)
        for original, (series, is_frame), guess in zip(originals, stated, guessed, strict=True)
    ]


def describe_names(files: Sequence[NamedFile]) -> list[tuple[int, Naming]]:
    """Return all that the names say, for the description of a data set. Other changes of a name do not alter it."""
    namings = read_names(files, are_sounds=True)
    return [(place, naming) for place, naming in enumerate(namings) if any(naming)]


def _read_series(file: NamedFile, *, are_sounds: bool) -> tuple[str, bool]:
    """Return the series that a name states, or an empty text, and whether the file is a numbered frame of it."""
    if file.source:
        return file.source, False
    frame = FRAME.fullmatch(file.stem)
    known = (form.fullmatch(file.stem) for form in (KNOWN_SOUNDS if are_sounds else ()))
    if match := MEMBER.fullmatch(file.stem) or next(filter(None, known), None):
        return f"{file.subfolder}/{match[1]}", frame is not None
    if frame:
        clip = frame[1].rstrip(" _.-")
        return f"{file.subfolder or ('' if clip else file.origin)}/{clip}", True
    return "", False


def _guess_by_subfolders(files: Sequence[NamedFile]) -> list[str] | None:
    """Return each file's subfolder, unless these are few, or are the classes under other names."""
    subfolders = {file.subfolder for file in files} - {""}
    pairs = {(file.subfolder, file.label) for file in files if file.subfolder}
    if len(subfolders) < MIN_GUESSED or len(pairs) == len({label for _, label in pairs}):
        return None
    return [file.subfolder and f"{file.subfolder}/" for file in files]


def _guess_by_prefixes(files: Sequence[NamedFile], *, are_sounds: bool) -> list[str] | None:
    """Return the ids in names such as `d03_0007` or `7_jackson_32`, if most files have one before a counter."""
    fields = [[] if DATE.search(file.stem) else FIELDS.findall(file.stem) for file in files]
    # A field that only tells the class, such as the 7, is no part of an id.
    values = defaultdict[tuple[int, str], set[str]](set)
    for file, parts in zip(files, fields, strict=True):
        for place, part in enumerate(parts[:-1]):
            values[place, file.label].add(part)
    telling = {place for place, _ in values} - {place for (place, _), seen in values.items() if len(seen) > 1}
    ids = [
        "_".join(part for place, part in enumerate(parts[:-1]) if place not in telling and part != plain(file.label))
        if parts and COUNTER.fullmatch(parts[-1])
        else ""
        for file, parts in zip(files, fields, strict=True)
    ]
    # Each id must repeat within a class, or `12_3` may be the twelfth image of class 3.
    sizes = Counter((name, file.label) for name, file in zip(ids, files, strict=True) if name)
    classes = Counter(name for name, _ in sizes)
    repeated = sum(size for size in sizes.values() if size > 1)
    # A word that only one class has is rather a kind of that class, such as a breed.
    named = {name for name, count in classes.items() if count > 1 or any(map(str.isdigit, name))}
    counters = {parts[-1] for name, parts in zip(ids, fields, strict=True) if name}
    # Counters begin again with each id, unlike the running number in `2008_000123`.
    if len(named) < (MIN_GUESSED - 2 * are_sounds) or 2 * repeated < len(files) or 2 * len(counters) > len(files):
        return None
    return [f"/{name}" if name in named else "" for name in ids]
