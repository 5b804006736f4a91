"""The entry of `task.json` for a *trainer*: a task's own Python code, which replaces a Keras model.

A trainer's function `train` receives only the settings that it names as parameters (`PARAMETERS`), so a run can be told
when a setting would have no effect. The functions `without_...` word the refusals of what a trainer cannot do
(docs/own_trainer.md).
"""

from typing import Annotated, Any, Final

from pydantic import Field

from edgetrain.contracts.base import Contract, Sha256
from edgetrain.contracts.tunable import OwnName, Tunable

#: Client settings that `train` can take as they are.
PLAIN_SETTINGS: Final = (
    "epochs",
    "batch_size",
    "learning_rate",
    "momentum",
    "weight_decay",
    "clip_norm",
    "proximal_mu",
)
#: The parameter by which `train` announces that it can do DP-SGD itself,
#: and the entry of its report that declares the steps.
DP_SGD: Final = "dp_sgd"
#: A parameter of `train` -> the client settings that reach the code through it.
PARAMETERS: Final[dict[str, tuple[str, ...]]] = {
    **{name: (name,) for name in PLAIN_SETTINGS},
    "learning_rate": ("learning_rate", "schedule"),
    "batches": ("epochs", "steps", "batch_size", "full_batch", "shuffle"),
    "correct": ("proximal_mu",),
    "sample_weight": (),
    "seed": (),
    DP_SGD: (),
    "round": (),
}
#: The entry in which a trainer that `counts` returns its number of examples. It is Flower's name.
EXAMPLES: Final = "num-examples"
#: How many weights a sentence lists.
SHOWN: Final = 9

TrainerSettings = Annotated[
    dict[str, Any] | None,
    Field(
        exclude_if=lambda settings: settings is None,
        description="With a trainer: the client settings that have an effect on it. Its own are in `tunable`. "
        "With a learner: its name in `learner`, and its settings.",
    ),
]


class TrainerFile(Contract):
    """The content of a file that a trainer names in its `files`."""

    sha256: Sha256
    size: int = Field(ge=0)


class FrozenPart(Contract):
    """A trainer's frozen weights: their safetensors `file`, and their `positions` among all of `initial_weights`."""

    file: TrainerFile
    positions: dict[str, int]


class TrainerSpec(Contract):
    """A trainer's code, by the name of its main `file` and the hash that owners allow.

    `takes` are the parameters of its `train` after the weights and the examples. `dtypes` has the types of
    weights that the code has in another type than float32. `uses_sgd` is the file's statement that its steps are SGD's,
    at the round's learning rate. If it `reads`, its own `read` makes a client's data from a folder,
    and the task has no `x` and no `y` (docs/own_trainer.md#read-your-own-files).
    """

    file: str
    code: Sha256
    takes: tuple[str, ...] = ()
    uses_sgd: bool = False
    dtypes: dict[str, str] = Field(default_factory=dict)
    #: What is delivered with the code, by its path in the code's folder. The hash covers it.
    files: dict[str, TrainerFile] = Field(default_factory=dict, exclude_if=lambda files: not files)
    #: Whether its `predict` returns answers, from which the usual metrics are computed. Then `evaluate` is optional.
    predicts: bool = Field(default=False, exclude_if=lambda predicts: not predicts)
    reads: bool = Field(default=False, exclude_if=lambda reads: not reads)
    #: Delivered as `files` are. Only the program's hash covers it, because the code has to run to make it.
    frozen: FrozenPart | None = Field(default=None, exclude_if=lambda frozen: frozen is None)
    #: Whether the code loads its data itself, as a `ClientApp` does, so that only its results have their number.
    counts: bool = Field(default=False, exclude_if=lambda counts: not counts)
    #: Its own settings, whose defaults are in the task's client settings; and the figures that its `train` reports.
    tunable: dict[OwnName, Tunable] = Field(default_factory=dict, exclude_if=lambda tunable: not tunable)
    train_metrics: tuple[OwnName, ...] = Field(default=(), exclude_if=lambda names: not names)

    @property
    def has_own_order(self) -> bool:
        """Return whether the code alone decides the order of the examples: it reads them, and takes no `batches`."""
        return self.reads and "batches" not in self.takes


def contents_of(trainer: TrainerSpec | None) -> dict[str, TrainerFile]:
    """Return the files that are delivered with a program, by name. Files with equal content appear only once."""
    if trainer is None:
        return {}
    # The mapping is inverted and inverted back, which leaves one name for each content.
    names = {file: name for name, file in trainer.files.items()}
    if trainer.frozen is not None:
        names.setdefault(trainer.frozen.file, "the file of the frozen weights")
    return {name: file for file, name in names.items()}


def is_inside(path: str) -> bool:
    """Return whether a path leads to something in a folder, and is written in the shortest way."""
    return path.isprintable() and all(part not in ("", ".", "..") for part in path.split("/"))


def without_keras(task: str) -> str:
    """Return the sentence for a request that needs a Keras model, or a file that is made of one."""
    return (
        f"task {task} has its own trainer, and no Keras model: load state_dict.safetensors, or `result.state_dict()`, "
        "in your own code"
    )


def without_onnx(what: str, then: str) -> str:
    """Return the sentence for a request to run `what`, a trainer's result that has no `model.onnx`.

    `then` is the next step.
    """
    return (
        f"{what} has its own trainer, and no model.onnx to run: give the trainer an export(weights, "
        f"folder) that writes model.onnx, and {then} (docs/own_trainer.md)"
    )


def without_central(task: str) -> str:
    """Return the sentence for a request to train centrally."""
    return (
        f"task {task} has its own trainer, which central training does not run: simulate it with one client, "
        "or call its train yourself"
    )


def without_arrays(task: str, what: str) -> str:
    """Return the sentence for a request, `what`, that needs examples in arrays."""
    return (
        f"task {task} reads its data with its own `read`, so {what}: give each client a folder, by `edgetrain simulate "
        "--data`, `edgetrain device train` or a site's policy (docs/own_trainer.md#read-your-own-files)"
    )


def remark_on_statistics(statistics: tuple[str, ...]) -> str:
    """Return a warning if the weights that are taken for statistics have only numbers as names, or else ""."""
    if not statistics or not all(map(str.isdecimal, statistics)):
        return ""
    shown = ", ".join(statistics[:SHOWN]) + (", ..." if len(statistics) > SHOWN else "")
    return (
        f"The weights have no names, and those at the positions {shown} are taken for statistics, such as BatchNorm's. "
        "If that is wrong, list the right positions as `statistics = [...]` in the trainer's file."
    )


def settings_read(takes: tuple[str, ...]) -> frozenset[str]:
    """Return the client settings that have an effect on a `train` with these parameters."""
    return frozenset(setting for name in takes for setting in PARAMETERS.get(name, ()))


def unread(takes: tuple[str, ...], setting: str) -> str | None:
    """Return a sentence if a client setting would have no effect on a `train` with these parameters."""
    if setting in settings_read(takes):
        return None
    ways = " or ".join(f"`{name}`" for name, settings in PARAMETERS.items() if setting in settings)
    remedy = f"remove it, or give train the parameter {ways}" if ways else "remove it, and set it in the trainer's code"
    return f"{setting} is set, but the trainer's train does not read it: {remedy}"
