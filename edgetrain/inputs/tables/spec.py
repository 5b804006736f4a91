"""Declare tables as a kind of input: their files' endings, their options, and the words for them in messages.

Each kind of input, such as images or sound, has such a `spec.py`, and `inputs/registry.py` lists them. Code that
handles every kind looks these facts up in `TABLES` (ADR 81). `inputs/base.py` explains all fields.
"""

from typing import ClassVar, Final

from edgetrain import limits
from edgetrain.common.text.names import listed
from edgetrain.common.text.option_groups import POLICY_READING, READING, TEST_OPTIONS
from edgetrain.contracts.predictions import ModelInterface
from edgetrain.inputs.base import FileFormat, InputKind, InputSettings
from edgetrain.inputs.tables.endings import ENDINGS


# The settings with which a task declares this kind. There are no fields, because the task's `columns` say it all.
class Rows(InputSettings):
    """Rows of a table. A task declares them by its `columns`."""

    kind: ClassVar[str] = "tables"

    def describe_instance(self, interface: ModelInterface, /) -> str:
        """Describe a row by its columns."""
        return f"a row with the columns {listed([column.name for column in interface.columns])}"

    def count_most_examples(self, _shape: tuple[int, ...], /) -> int:
        """Return how many rows one request may have."""
        return limits.PREDICTION_ROWS


#: The one format of labelled tables. It is named after the option `--csv`, but covers all `ENDINGS`.
CSV: Final = FileFormat(
    name="csv",
    contents="tables",
    # The data options that may be combined with `--csv`, by their names in Python. `READING` are those that say how a
    # table is written, such as its encoding.
    options=(
        *(*TEST_OPTIONS, "test_last", "public_test", "clients", "alpha", "client_column", *READING),
        *("label_column", "event_column", "learn", "ignore_column", "keep_column", "text_column"),
        *("classes", "bounds", "categories", "statistics_epsilon"),
    ),
    # The settings that the policy of a site or a device may have for tables.
    policy_settings=(
        *("test_last", "label_column", "person_column", *POLICY_READING),
        *("ignore_column", "describe_anyway", "rename_columns", "rename_values"),
    ),
    expected="a table, or a folder with one for each client",
)
TABLES: Final = InputKind(
    settings=Rows,
    formats=(CSV,),
    # All clients can read tables.
    is_baseline=True,
    # Predictions read tables with an `Encoder` of this kind's own, and not file by file with `encode_file`.
    has_recordings=False,
    endings=ENDINGS,
    # What messages say that a model takes, what a reader counts if it skips some, and the kind's name in the API.
    noun="rows of a table",
    counted="rows",
    served_as="rows",
    reading_options=READING,
)
