"""Generate a task for a user's data, and write it to a file.

An import or a simulation that names an unknown task gets a new one: the module for the data's kind of input *proposes*
the source of a task file, with the reasons for its choices. The file is the user's from then on. For a task that
exists, this module only checks that the options do not contradict it.

`arguments/opening.py` and the command `train` call `open_or_generate_task`. The terms:

- A *kind of input* is tables, arrays, images, logs or sound. A *source* of data is the name of their format, such as
  `csv`. The *source* of a proposal is its Python code.
- *Public values* are the ranges and categories of `--bounds` and `--categories`, which the user knows without looking
  at the data.
- A note that is a `Detail` is printed only with `--verbose`.
"""

from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Any

from edgetrain.common.reporter import SILENT, Reporter
from edgetrain.common.scratch_folders import open_scratch
from edgetrain.common.text.brevity import Detail, condense
from edgetrain.common.text.option_words import option
from edgetrain.common.whole_files import explain_write_errors, write_files
from edgetrain.datasets.formats import check_kind_options
from edgetrain.datasets.kinds import Proposal, TaskRequest, load_propose_module
from edgetrain.datasets.options import DataOptions, detect_format
from edgetrain.errors import UsageError
from edgetrain.inputs.base import InputKind
from edgetrain.inputs.registry import choose_kind, list_formats

if TYPE_CHECKING:
    from edgetrain.datasets.tables.public_columns import PublicValues
    from edgetrain.tasks.base import Task


@contextmanager
def open_or_generate_task(
    name: str,
    options: DataOptions,
    reporter: Reporter = SILENT,
    frames: Mapping[str, Any] | None = None,
    seed: int = 0,
    model: str | None = None,
    network_reason: str | None = None,
) -> Iterator["Task"]:
    """Yield the task of this name. If it does not exist, generate it from the data.

    The file of a generated task is removed if the block raises, because the data may have been wrong.

    Args:
        name: The task's name or file.
        options: The data options, which name files or a public data set.
        reporter: Gets the notes on what was generated, and why.
        frames: DataFrames by client, in place of files.
        seed: The seed of the import.
        model: The user's choice of a model, which a generated task gets.
        network_reason: Why the job cannot have trees, if it cannot, as a clause that follows "because".

    Raises:
        UsageError, TaskNotFound, TaskInvalid: the task does not exist, and cannot be generated.
        DataFileInvalid: the data cannot be read.
    """
    from edgetrain.contracts.learners import NETWORK, Regression, Trees
    from edgetrain.datasets.from_options import find_public_files, open_named_data
    from edgetrain.datasets.public.task_files import public_task_source
    from edgetrain.datasets.public_values import parse_classes
    from edgetrain.tasks.files.new_task import note_hidden_module
    from edgetrain.tasks.pretrained.table import TEXT, list_networks
    from edgetrain.tasks.registry import choose_new_task_file, load_task

    # First find out what could generate a task: a public `dataset`, or a `kind` of input. The function given here
    # returns the existing task, if there is one.
    options = detect_format(options, lambda: None if choose_new_task_file(name) else load_task(name, reporter.note))
    source = "csv" if frames else options.source()
    kind = _choose_proposer(source, options)
    dataset = find_public_files(options)
    is_for_tables = model in (Trees.name, Regression.name, NETWORK, *list_networks(TEXT))
    if is_for_tables and source != "csv" and choose_new_task_file(name) is not None:
        other = "" if source is None else f" in place of {option(source)}"
        raise UsageError(
            f"{option('model', model)} generates a task from tables: "
            f"expected {option('csv')}{other}, or no {option('model')}"
        )
    # None if the task exists, or if these data cannot generate one. It is then looked up by its name.
    file = choose_new_task_file(name) if dataset or kind else None
    if file is None:
        with open_existing_task(load_task(name, reporter.note), options, reporter, frames) as task:
            yield task
        return
    # With a slash, the text counts as a file's path, and not as a task's name.
    path = str(file) if "/" in str(file) else f"./{file}"
    if dataset is not None:
        proposal = Proposal(public_task_source(dataset))
        place = dataset.name
    elif kind is not None:
        check_kind_options(options, kind, kind.formats[0].name)
        folder = open_named_data(options, seed, frames=frames)
        request = TaskRequest(
            file=file,
            folder=folder,
            options=options,
            classes=parse_classes(options),
            model=model,
            network_reason=network_reason,
            seed=seed,
            frames=frames,
            say=reporter.note,
        )
        proposal = load_propose_module(kind).propose_task(request)
        place = str(folder.path)
    # Some settings depend on the examples as the task encodes them, so they need a draft of the task first.
    if proposal.refine is not None:
        proposal = _refine_draft(proposal.source, proposal.refine, file, reporter)
    with _write_provisionally(file, proposal.source):
        basis = proposal.basis or f"from the data in {place}"
        reporter.note(f"Task {name} does not exist yet. Generated {file} {basis}{':' if proposal.reasons else '.'}")
        for reason in condense(proposal.reasons, "- "):
            reporter.note(reason)
        reporter.note(Detail(f"\n{proposal.source}"))
        # The user gets a note if the new file has the name of a Python module, and so would hide it.
        note_hidden_module(file, reporter.note)
        # A proposal has a `basis` if it was made from something other than the data.
        if proposal.basis is None:
            yield _load_generated_task(path, reporter)
        else:  # the data and the options may contradict it, as they may an existing task
            with open_or_generate_task(path, options, reporter, frames) as task:
                yield task


@contextmanager
def open_existing_task(
    task: "Task", options: DataOptions, reporter: Reporter, frames: Mapping[str, Any] | None
) -> Iterator["Task"]:
    """Yield a task, or raise `UsageError` if the options contradict it.

    If the block refuses the data, its error gets what is new in them, such as further classes, and the remedy.
    """
    from edgetrain.datasets.public_values import parse_public_values
    from edgetrain.datasets.tables.contradictions import compare_notation
    from edgetrain.importing.tasks.growth_advice import TaskData
    from edgetrain.inputs.tables.reading import Reading

    with TaskData(task, options, frames).explain_refusals():
        check_learned(task, options)
        _check_public_values(task, parse_public_values(options))
        for note in compare_notation(task, Reading.from_options(options)):
            reporter.note(note)
        yield task


def _choose_proposer(source: str | None, options: DataOptions) -> InputKind | None:
    """Return the kind of input that generates a task from this source of data, if there is one."""
    if source is None or source not in list_formats():
        return None
    kind = choose_kind(source, options.given())
    # A kind generates a task only from the first of its formats.
    return kind if kind.proposes and kind.formats[0].name == source else None


def _load_generated_task(path: str, reporter: Reporter) -> "Task":
    """Return the task of a file that has just been generated."""
    from edgetrain.tasks.files.keras_import import loading_own_task
    from edgetrain.tasks.registry import load_task

    with loading_own_task():
        return load_task(path, reporter.note)


def _refine_draft(draft: str, refine: Callable[["Task"], Proposal], file: Path, reporter: Reporter) -> Proposal:
    """Load a draft of a task's file, and return the final proposal that `refine` makes from it.

    The draft is written into a hidden folder. Under the file's real name, it would be taken for the task if this
    process were killed.
    """
    with ExitStack() as stack:
        with explain_write_errors(file):
            scratch = stack.enter_context(open_scratch(file.resolve().parent))
            write_files(scratch, {file.name: draft.encode()})
        return refine(_load_generated_task(str(scratch / file.name), reporter))


@contextmanager
def _write_provisionally(file: Path, source: str) -> Iterator[None]:
    """Write a new file, and remove it if the block raises."""
    from edgetrain.tasks.files.new_task import write_new

    write_new(file, source)
    try:
        yield
    except BaseException:
        file.resolve().unlink(missing_ok=True)  # a link to it is the user's
        raise


def check_learned(task: "Task", options: DataOptions) -> None:
    """Refuse a `--learn` that contradicts an existing task."""
    from edgetrain.tasks.base import advise_generating

    fitting = ["numbers" if task.kind == "regression" else "classes"]
    if task.kind == "multilabel" and task.input_spec.label_column is not None:
        fitting = ["tags"]
    elif any(head.kind == "classification" for head in task.output_heads):
        fitting.append("classes")
    if options.learn not in (None, *fitting):
        raise UsageError(
            f"{option('learn')} is only for new tasks: task {task.name} exists already. {advise_generating(task)}"
        )


def _check_public_values(task: "Task", public: "PublicValues | None") -> None:
    """Refuse other public values than those from which an existing task was generated or last updated."""
    from edgetrain.tasks.base import refuse_option_of_new_task

    if public is None or not (public.bounds or public.categories):
        return
    # `given` is the checksum of the public values, which was written into the task's file.
    if task.task_origin is None or task.task_origin.given != public.checksum:
        raise refuse_option_of_new_task(
            task,
            f"{option('bounds')} and {option('categories')} are for a new task, "
            f"and task {task.name} was not generated from these",
        )
