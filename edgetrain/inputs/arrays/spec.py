"""Declare arrays as a kind of input: the settings `Arrays`, and the registry's entry `ARRAYS` (see `../base.py`).

A *kind of input* says how a task's files become examples. Its settings are what a task declares, and its `InputKind`
lists its file formats and abilities. An *instance* is one example in a request for a prediction.
"""

from typing import ClassVar, Final

from edgetrain import limits
from edgetrain.common.text.option_groups import TEST_OPTIONS
from edgetrain.contracts.predictions import ModelInterface
from edgetrain.inputs.base import FileFormat, InputKind, InputSettings


class Arrays(InputSettings):
    """Arrays of numbers. A model that declares them refuses images, even if its input has their shape."""

    kind: ClassVar[str] = "arrays"

    def describe_instance(self, interface: ModelInterface, /) -> str:
        """Describe an array by its shape and range.

        Args:
            interface: What the model takes and answers.
        """
        bounds = "" if interface.x_range is None else " from {:g} to {:g}".format(*interface.x_range)
        # `ink` is set only for the task `digits`, which also takes an image of one digit.
        alternative = "" if interface.ink is None else ", or an image of a digit"
        return f"an array of {' x '.join(map(str, interface.shape))} numbers{bounds}{alternative}"

    def make_example(self) -> None:
        """Return no example, since an array's shape says it all."""

    def count_most_examples(self, _shape: tuple[int, ...], /) -> int:
        """Return how many arrays one request may have."""
        return limits.PREDICTION_ROWS


ARRAYS: Final = InputKind(
    settings=Arrays,
    formats=(
        FileFormat(
            name="npz",
            contents="arrays",
            # These are the options of an import that this format allows. `policy_settings` are those that a site's
            # policy may have for it, besides the choice of the test set.
            options=(*TEST_OPTIONS, "test_last", "public_test"),
            policy_settings=("test_last",),
        ),
        # LEAF is a benchmark of federated learning, whose files already divide the examples among clients.
        FileFormat(name="leaf", contents="LEAF's files", stored_as="LEAF", names_clients=True),
    ),
    # An import does not generate a task from arrays.
    proposes=False,
    # All clients read arrays, so they need no feature for them.
    is_baseline=True,
    # Predictions do not read its files as recordings, but with an encoder of its own.
    has_recordings=False,
    endings=(".npz",),
    noun="arrays",
)
