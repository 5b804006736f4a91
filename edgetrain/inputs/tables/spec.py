"""Declare tables as a kind of input: their files' endings, their options, and the words for them in messages.

Code that handles every kind of input looks these up in `TABLES` (ADR 81).
"""

from typing import ClassVar, Final

from edgetrain import limits
from edgetrain.common.text.names import listed
from edgetrain.common.text.option_groups import POLICY_READING, READING, TEST_OPTIONS
from edgetrain.contracts.predictions import ModelInterface
from edgetrain.inputs.base import FileFormat, InputKind, InputSettings

ENDINGS: Final = (".csv", ".tsv", ".txt", ".data", ".xlsx", ".xls", ".xlsm", ".ods", ".parquet")


class Rows(InputSettings):
    """Rows of a table. A task declares them by its `columns`."""

    kind: ClassVar[str] = "tables"

    def describe_instance(self, interface: ModelInterface, /) -> str:
        """Describe a row by its columns."""
        return f"a row with the columns {listed([column.name for column in interface.columns])}"

    def count_most_examples(self, _shape: tuple[int, ...], /) -> int:
        """Return how many rows one request may have."""
        return limits.PREDICTION_ROWS


CSV: Final = FileFormat(
    name="csv",
    contents="tables",
    options=(
        *(*TEST_OPTIONS, "test_last", "public_test", "clients", "alpha", "client_column", *READING),
        *("label_column", "learn", "ignore_column", "keep_column", "text_column"),
        *("classes", "bounds", "categories", "statistics_epsilon"),
    ),
    policy_settings=(
        *("test_last", "label_column", "person_column", *POLICY_READING),
        *("ignore_column", "describe_anyway", "rename_columns", "rename_values"),
    ),
    expected="a table, or a folder with one for each client",
)
TABLES: Final = InputKind(
    settings=Rows,
    formats=(CSV,),
    is_baseline=True,
    has_recordings=False,
    endings=ENDINGS,
    noun="rows of a table",
    counted="rows",
    served_as="rows",
    reading_options=READING,
)
