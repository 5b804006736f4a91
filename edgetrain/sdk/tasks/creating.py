"""Write the file of a new task without an import: from a sample, or from options alone.

A *sample* is a small file or folder like the data of the *owners*, the devices and sites that will train. A *kind* of
input is what a model takes, such as tables, logs or images, and a *format* is how files store it. Each kind has a
module that makes a *proposal*: the source of the task's file, with the reasons for its choices.
"""

import os
from dataclasses import replace
from pathlib import Path
from typing import Any

from edgetrain.arguments.calls import word_for_python
from edgetrain.arguments.data_options import check_frame_options
from edgetrain.common.options import suggest_keyword
from edgetrain.common.reporter import Reporter, choose_reporter
from edgetrain.common.text.option_groups import DESCRIBING, NEEDING_SAMPLE
from edgetrain.common.text.option_words import option
from edgetrain.common.text.paths import from_home
from edgetrain.contracts import TaskOrigin
from edgetrain.datasets.formats import check_kind_options
from edgetrain.datasets.from_options import open_sample
from edgetrain.datasets.kinds import TaskRequest, load_propose_module
from edgetrain.datasets.opening import open_folder
from edgetrain.datasets.options import DataOptions
from edgetrain.datasets.public_values import parse_classes
from edgetrain.datasets.tables.frames import is_frame
from edgetrain.errors import UsageError
from edgetrain.inputs.arrays.spec import ARRAYS
from edgetrain.inputs.base import InputKind
from edgetrain.inputs.images.spec import IMAGES
from edgetrain.inputs.registry import KINDS, choose_kind, list_formats
from edgetrain.inputs.tables.table_files import select_files
from edgetrain.tasks.files.new_task import choose_file, note_hidden_module, write_task


@word_for_python()
def new_task(
    name: str,
    *,
    sample: Any = None,
    public: bool = False,
    model: str | None = None,
    input: str | None = None,  # noqa: A002 (as the command's option)
    out: str | os.PathLike[str] | None = None,
    progress: bool | Reporter = True,
    **options: Any,
) -> Path:
    """Write a task for data that stay at devices or sites, as `edgetrain tasks new` does, and return its file.

    Args:
        name: The task's name.
        sample: A small file, folder or DataFrame with examples like the owners'.
            Without one, the options describe the data.
        public: Declare that the sample is public or made up, so that private runs accept the task.
        model: The model, if not the one that suits the data. For tables it is "trees", "regression" or "network",
            and with free text also "minilm", "multilingual" or "hashing".
        input: The kind of input, such as "audio", if no sample shows it.
        out: The file to write, if not `NAME.py`.
        progress: Whether to say what goes into the task.
        **options: The command's data options, such as `label_column`, `classes` or `window`.

    Raises:
        UsageError: the sample cannot be read, an option does not fit it, or the file exists.

    Examples:
        >>> edgetrain.new_task("pumps", sample="pump.csv", label_column="state")  # doctest: +SKIP
    """
    if unknown := [one for one in options if one not in DESCRIBING]:
        hint = suggest_keyword(unknown[0], DESCRIBING) or f"expected one of {', '.join(DESCRIBING)}"
        raise UsageError(f"{unknown[0]} is no option of a new task: {hint}")
    note = choose_reporter(progress).note
    file = choose_file(name, None if out is None else from_home(Path(out)))
    data_options = DataOptions(**options)
    request = TaskRequest(
        # The proposal gets the task's name as its file's name, even if `out` names another file.
        file=file.with_stem(name),
        folder=None,
        options=data_options,
        classes=parse_classes(data_options),
        model=model,
        say=note,
    )
    if sample is None:
        kind = _choose_kind_without_sample(input, data_options, public=public)
    else:
        kind, format_name = _choose_kind_of_sample(sample, input, data_options)
        # The task records where its classes and scales come from. Private runs refuse those that come from clients.
        origin = TaskOrigin(kind="public" if public else "clients")
        request = replace(request, folder=open_sample(sample, format_name, data_options), sample=origin)
    proposal = load_propose_module(kind).propose_task(request)
    write_task(name, file, source=proposal.source)
    if sample is not None:
        note(f"Generated {file} from the sample:")
    for reason in proposal.reasons:
        # A reason may be a `Detail`, a subclass of `str` that is shown only with --verbose, so its class is kept.
        note(reason if sample is None else type(reason)(f"- {reason}"))
    if sample is not None:
        note(_describe_privacy(public=public))
    # This warns if the file has the name of an installed module, which it would hide from scripts in its folder.
    note_hidden_module(file, note)
    return file


def _describe_privacy(*, public: bool) -> str:
    """Return the sentences that say who can read the values that the task has taken from its sample."""
    seen = "The sample stays here, but every device and site can read these values."
    if public:
        return (
            f"{seen} You have declared it public or made up, so private runs accept the task, "
            "and do not protect the sample."
        )
    return f"{seen} Private runs refuse the task, unless {option('public')} declares the sample public or made up."


def _get_named_kind(name: str) -> InputKind:
    kinds = {kind.name: kind for kind in KINDS}
    if name not in kinds:
        raise UsageError(f"{option('input')} is {name!r}: expected one of {', '.join(kinds)}")
    return kinds[name]


def _choose_kind_without_sample(name: str | None, options: DataOptions, *, public: bool) -> InputKind:
    """Return the kind of input of a task from options alone, or raise `UsageError` for an option without effect."""
    needing = ["public"] if public else [one for one in options.given() if one in NEEDING_SAMPLE]
    if options.learn == "tags" and not public:  # nothing else says that the `--classes` are tags
        needing.remove("learn")
    if needing:
        raise UsageError(
            f"{option(needing[0])} is about a sample: expected {option('sample')} with a small file or folder, too"
        )
    # Without --input, the task takes tables, or logs if an option such as --window says so. Both are read from CSV.
    kind = choose_kind("csv", options.given()) if name is None else _get_named_kind(name)
    check_kind_options(options, kind, kind.formats[0].name)
    return kind


def _choose_kind_of_sample(sample: Any, name: str | None, options: DataOptions) -> tuple[InputKind, str]:
    """Return a sample's kind of input and its format, or raise `UsageError` if the options do not fit them."""
    if not is_frame(sample) and not isinstance(sample, str | os.PathLike):
        raise UsageError(f"the sample is of type {type(sample).__name__}: expected a file, a folder or a DataFrame")
    # The formats in which the sample might be read. A DataFrame is read like a CSV file.
    formats = ["csv"]
    if is_frame(sample):
        check_frame_options(options)
    else:
        folder = open_folder(from_home(sample))
        # `formats` lists the most likely one first. If there is none, `format` raises the error that explains why.
        formats = folder.formats() or [folder.format()]
        if name is None and folder.has_images_or_tables():
            raise UsageError(
                f"{folder.path} has both tables and images: "
                f"expected {option('input', 'images')} or {option('input', 'tables')}"
            )
        # The named kind's format is accepted if it has any files, even if their labels were not recognised. As in an
        # import, its reader then finds the labels, or says what is wrong.
        if name is not None:
            named = _get_named_kind(name)
            has_files = bool(select_files(folder.files, named.endings))
            if has_files or (named is IMAGES and folder.image_files):
                formats.append(named.formats[0].name)
    contents = list_formats()[formats[0]].contents
    kind = choose_kind(formats[0], options.given()) if name is None else _get_named_kind(name)
    # A format that divides its examples among clients cannot be the data of one device or site.
    usable = [one.name for one in kind.formats if not one.names_clients]
    if (format_name := next((one for one in formats if one in usable), None)) is None:
        expected = (
            "files as a device or a site has them" if name is None else f"{kind.noun}, or another {option('input')}"
        )
        raise UsageError(f"the sample has {contents}: expected {expected}")
    # The check below allows only the options of an import. One of arrays generates no task, and so lacks these two,
    # which a new task may have.
    if kind is ARRAYS:
        options = replace(options, classes=None, learn=None)
    check_kind_options(options, kind, format_name)
    return kind, format_name
