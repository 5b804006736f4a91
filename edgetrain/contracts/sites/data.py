"""How the files of a site or a device are read: the table `[tasks.NAME.read]` of a site's policy.

The *policy* is the TOML file in which a site's *owner* says what the site may do (`policy.py`). A device keeps the same
settings for its examples. `edgetrain/clients/shared/data.py` applies them for both.

`SiteData` combines three groups of settings: its own, those of `_ExampleSettings`, and the options for parsing a table
in `ReadingSettings`. An `optional` field defaults to None, and is then left out of the JSON. `Text` is a string that
may be written as a number, and `Texts` is a list of these that may be written as a single value.
"""

from typing import Literal, Self

from pydantic import Field, model_validator

from edgetrain.contracts.base import Contract, optional
from edgetrain.contracts.reading import ReadingSettings
from edgetrain.contracts.tasks import NO_SOURCES
from edgetrain.contracts.texts import Text, Texts


class _ExampleSettings(Contract):
    """The settings of `SiteData` that find the examples and their labels, and choose the test set."""

    format: str | None = optional(
        "The files' format; `csv` means any table. Default: detected from the task and the files."
    )
    test_share: float = Field(default=0.2, ge=0, lt=1, description="Share of the examples for the test set.")
    test_last: bool = Field(
        default=False, description="For series in tables or arrays: the latest examples are the test set."
    )
    # The default is left out of the JSON.
    test_by: Literal["content", "position"] = Field(
        default="content",
        exclude_if=lambda by: by == "content",
        description="What decides an example's set: its input or its person; or its position, which new examples "
        "change.",
    )
    label_column: Text | tuple[Text, ...] | None = optional(
        "The label column of tables, or several. Default: the task's."
    )
    labels_from: str | None = optional(
        "Where the class of each image, sound or log is: folders, names, a table, or a pattern. Default: detected."
    )
    person_column: Text | None = optional(
        "The column that says whose row it is. It is neither used nor described, and the rules then count people. "
        "With `none`, single examples are tested. Default: ids, order and similar images are recognised.",
        min_length=1,
    )
    time_column: Text | None = optional("The column with the times of logs. Default: the task's.")
    rate: Text | None = optional("The rows per second of logs without times.")


# Pydantic puts the fields of the last base first. Stored policies have them in that order, and must keep their bytes.
class SiteData(ReadingSettings, _ExampleSettings):
    """The owner's settings for its files. They have the names and the meaning of the data options (docs/data.md)."""

    ignore_column: Texts = Field(default=(), description="Columns that are neither used nor described.")
    describe_anyway: Texts = Field(
        default=(), description="Columns that are described although they look like names or identifiers."
    )
    rename_columns: dict[Text, Text] | None = optional(
        "A column's name in the files -> its name in the task. All other settings use the new name."
    )
    rename_values: dict[Text, dict[Text, Text]] | None = optional(
        "For each column: a value in the files -> the value in the task."
    )

    @model_validator(mode="after")
    def _holds_out_in_one_way(self) -> Self:
        if self.test_by == "position" and self.named_persons is not None:
            raise ValueError(
                'test_by = "position" would put rows of one person into both sets: remove it, or person_column'
            )
        return self

    @property
    def named_persons(self) -> str | None:
        """Return the column of people, if the owner names one."""
        return None if self.person_column == NO_SOURCES else self.person_column

    def name_counted(self, *, are_grouped: bool) -> str:
        """Return the plural noun for the unit that a policy's minimum sizes count: people, recordings or examples.

        Args:
            are_grouped: Whether one file gives several examples, as a recording does.
        """
        if self.named_persons is not None:
            return "people"
        return "recordings" if are_grouped else "examples"
