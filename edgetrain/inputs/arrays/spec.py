"""Declare arrays as a kind of input: the settings `Arrays`, and the registry's entry `ARRAYS` (see `../base.py`)."""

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
            options=(*TEST_OPTIONS, "test_last", "public_test"),
            policy_settings=("test_last",),
        ),
        FileFormat(name="leaf", contents="LEAF's files", stored_as="LEAF", names_clients=True),
    ),
    proposes=False,
    is_baseline=True,
    has_recordings=False,
    endings=(".npz",),
    noun="arrays",
)
