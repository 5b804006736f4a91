"""The two classes with which a kind of input describes itself in its `spec.py` (ADR 81).

A *kind of input* is tables, arrays, images, logs or sound. Code elsewhere asks these classes, and so needs no case for
each kind:

- `InputSettings` is what one task declares, as in `input_kind = Sound(window=16_000)`. It is stored in `task.json`. A
  subclass overrides the methods whose defaults do not fit.
- `InputKind` has what is the same for all tasks of a kind, such as its file formats. `registry.py` lists them.

Neither this module nor any `spec.py` imports NumPy. A kind's other modules are imported when they are needed, because
endpoints, devices and the user's machine have different packages.

A *format* is how files store examples, such as `csv`, and a `FileFormat` describes one. *Data options* are the options
of `edgetrain data import`, with underscores. An *instance* is one input in a request for predictions. A *feature* here
is the name of an ability that a client has to declare before it gets such work
(`edgetrain.federated.protocol.features`). An *owner* runs a site or a device, and sets its *policy*.

The docstrings of the methods of `InputSettings` are published with its subclasses in docs/reference/python.md.
"""

import math
from dataclasses import dataclass
from importlib import import_module
from typing import TYPE_CHECKING, Any, ClassVar, Final, Self, cast

from edgetrain import limits
from edgetrain.common.text.option_groups import TEST_OPTIONS
from edgetrain.contracts.base import Contract
from edgetrain.contracts.omissions import OmissionUnit

if TYPE_CHECKING:
    from edgetrain.common.array_types import Array
    from edgetrain.contracts.predictions import ModelInterface
    from edgetrain.inputs.examples import EncodeModule
    from edgetrain.inputs.summaries import Summarize

#: The data options for one folder per class.
CLASS_FOLDER_OPTIONS: Final = (*TEST_OPTIONS, "clients", "classes")
#: The settings that say where the classes of files are, and the data options for such files.
LABEL_SETTINGS: Final = ("labels_from", "label_column")
LABELLED_FILE_OPTIONS: Final = (*CLASS_FOLDER_OPTIONS, *LABEL_SETTINGS, "client_column")
#: The module that summarises the examples of a kind without its own `summaries.py`.
ARRAY_SUMMARIES: Final = "edgetrain.inputs.arrays.summaries"


class InputSettings(Contract):
    """A task's declaration of its input.

    A subclass has a field for everything that decides which examples a file gives.
    """

    #: The name of the kind.
    kind: ClassVar[str]
    #: Whether examples come from long recordings, in which neighbours resemble each other.
    is_series: ClassVar[bool] = False
    #: Whether an import with enough clients by default tests the model on clients that it has not trained on
    #: (`edgetrain.datasets.holdout.new_clients`).
    tests_new_clients: ClassVar[bool] = False

    def count_repeats(self) -> float:
        """Return how many training examples are made from the same data."""
        # Overlapping windows of a recording are the usual cause of a number above 1.
        return 1

    def count_copies(self) -> int:
        """Return how many altered copies follow each imported training example."""
        return 0

    @property
    def shape(self) -> tuple[int, ...] | None:
        """The shape of an example; None if the model decides it."""
        return None

    def list_features(self) -> tuple[str, ...]:
        """Return the features that clients need for these settings, besides that of the kind."""
        return ()

    def explain_misfit(self, shape: tuple[int, ...]) -> str | None:
        """Return which input is expected, if a model cannot take the examples; otherwise None.

        Args:
            shape: The shape of the model's input for one example.
        """
        return None if self.shape in (None, shape) else f"Input(input_kind.shape), which is {self.shape}"

    def to_json(self) -> dict[str, Any]:
        """Return the entry of `task.json`."""
        return {"kind": self.kind, **self.model_dump(mode="json")}

    def describe_encoding(self) -> dict[str, Any]:
        """Return the settings whose change makes stored examples unusable, as JSON."""
        return self.model_dump(mode="json")

    def describe_meaning(self) -> dict[str, Any]:
        """Return those settings of `describe_encoding` whose change also makes trained weights unusable."""
        return self.describe_encoding()

    def describe(self) -> str:
        """Describe the examples to a user, to follow "takes"."""
        return ", ".join([self.kind, *(f"{name} {value}" for name, value in self.describe_encoding().items())])

    def name_protected(self) -> str | None:
        """Return the noun for what an owner's epsilon per example protects, unless that is simply a row or a file."""
        return None

    def describe_protection(self, *, by_owners: bool) -> str | None:  # noqa: ARG002 (for subclasses)
        """Return a sentence on what an epsilon per example protects, or None if that is simply a row or a file.

        Args:
            by_owners: Whether sites and devices train, and not clients with imported data.
        """
        return None

    def explain_shared_data(self, *, by_owners: bool) -> str | None:  # noqa: ARG002 (for subclasses)
        """Return why DP-SGD would train on several examples with the same data, and the remedy; None if it would not.

        Args:
            by_owners: Whether sites and devices train, and not clients with imported data.
        """
        return None

    def describe_instance(self, _interface: "ModelInterface", /) -> str | None:
        """Describe a valid input of a model, if that says more than the kind's `instance`."""
        return None

    def make_example(self) -> dict[str, Any] | None:
        """Return what an instance looks like in JSON."""
        return {"data": "<a file as base64>"}

    def count_most_examples(self, shape: tuple[int, ...], /) -> int:
        """Return how many examples one request may give.

        Args:
            shape: The shape of one example.
        """
        return limits.PREDICTION_WINDOW_NUMBERS // math.prod(shape)

    def convert_examples(self, stored: Self, x: "Array", /) -> "Array | None":
        """Return examples `x` that were made with the `stored` settings as these settings would give them.

        The result is None if they lack the information for that.

        Args:
            stored: The settings with which the examples were made.
            x: The examples.
        """
        return x if stored.describe_encoding() == self.describe_encoding() else None

    @property
    def is_forecast(self) -> bool:
        """Whether an example's label is a later reading of one of its inputs."""
        return False

    def compute_naive_answers(self, _x: "Array", /) -> "dict[str, Array]":
        """Return answers [examples] that need no model, by names such as "the last value".

        A regression has to beat them.
        """
        return {}

    def name_summed_answers(self) -> list[str] | None:
        """Return the naive answers whose errors owners send as sums; None for all of them."""
        # These are keys of `compute_naive_answers`.
        return None

    def estimate_times(self, _x: "Array", /) -> list[float] | None:
        """Return the seconds from a client's first example to each one, or None if they have no order in time."""
        return None

    def list_refusals(self, _old: Self, /) -> list[str]:
        """Return why files that earlier settings could read would be refused now, as phrases that follow "it"."""
        # `edgetrain.models.evaluation.interface_changes` calls this on a new version's settings, with the old one's.
        return []


@dataclass(frozen=True, kw_only=True)
class FileFormat:
    """A layout of labelled files.

    Attributes:
        name: its data option, and its `format` in a site's policy. Several kinds may read the same one.
        contents: what messages call such data.
        options: the data options that can be combined with it.
        policy_settings: the settings that a site's policy may give with it, in addition to the choice of the test set.
        expected: what its path has to be, unless that is always a folder.
        stored_as: the `kind` of its `ClientSource`, unless that is `name`.
        names_clients: whether it always divides the examples among clients, so that no site or device can have it.
    """

    name: str
    contents: str
    options: tuple[str, ...] = ()
    policy_settings: tuple[str, ...] = ()
    expected: str | None = None
    stored_as: str | None = None
    names_clients: bool = False


@dataclass(frozen=True, kw_only=True)
class InputKind:
    """A kind of input. The modules that encode it are in the folder of its `settings`, and are imported on use.

    Attributes:
        settings: the class with which a task declares it.
        formats: the files from which it is trained.
        chosen_by: the data options that each choose it for a new task, if a kind before it in `registry.py` reads the
            same format.
        proposes: whether an import generates a task from its first format.
        is_baseline: whether every client reads it. Others need the feature `input_NAME`.
        endings: the endings of its files' names, in lower case with the dot.
        media_types: the media types of its files in a request.
        noun: what messages say that a model takes.
        counted: what its reader counts when it leaves something out.
        instance: how messages describe one instance of a request.
        served_as: its name in the API, unless that is `name`.
        reading_options: the data options that a prediction takes.
        can_be_followed: whether it has a `follow.py`, with which a device answers streams and growing files.
        has_recordings: whether predictions read its files with `encode_file`, and not with an `Encoder` of its own.
        has_silence: whether its models give all classes the same probability to say that there was nothing to classify.
        has_summaries: whether it has a `summaries.py`, which reduces an example to numbers that are watched for drift.
        features: all that `list_features` of its settings can return.
    """

    settings: type[InputSettings]
    formats: tuple[FileFormat, ...]
    chosen_by: tuple[str, ...] = ()
    proposes: bool = True
    is_baseline: bool = False
    endings: tuple[str, ...] = ()
    media_types: tuple[str, ...] = ()
    noun: str
    counted: OmissionUnit = "examples"
    instance: str = ""
    served_as: str | None = None
    reading_options: tuple[str, ...] = ()
    can_be_followed: bool = False
    has_recordings: bool = True
    has_silence: bool = False
    has_summaries: bool = False
    features: tuple[str, ...] = ()

    @property
    def reads_tables(self) -> bool:
        """Whether its files are tables, so that it also takes their rows from JSON and from DataFrames."""
        return any(one.name == "csv" for one in self.formats)

    @property
    def short_noun(self) -> str:
        """Its `noun` without what follows "of"."""
        return self.noun.partition(" of ")[0]

    @property
    def takes(self) -> str:
        """Its name in a model's interface."""
        return self.served_as or self.name

    @property
    def name(self) -> str:
        """Its name in `task.json`."""
        return self.settings.kind

    @property
    def encode(self) -> "EncodeModule":
        """Its module that turns a file or a stream into examples."""
        return cast("EncodeModule", self.load_module("encode"))

    @property
    def summarize(self) -> "Summarize":
        """Its function that reduces examples to the numbers that are monitored; by default that of arrays."""
        module = self.load_module("summaries") if self.has_summaries else import_module(ARRAY_SUMMARIES)
        return cast("Summarize", module.summarize)

    def load_module(self, name: str) -> Any:
        """Import and return the module `name` in the package that defines its `settings`."""
        return import_module(f"{self.settings.__module__.rpartition('.')[0]}.{name}")

    def get_format(self, name: str) -> FileFormat:
        """Return its format of this name, or raise `KeyError`."""
        return {one.name: one for one in self.formats}[name]
