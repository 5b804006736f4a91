"""How a site's files are read."""

from typing import Annotated, Any, Literal, Self

from pydantic import BeforeValidator, Field, model_validator

from edgetrain.contracts.base import Contract, optional


def _text(given: Any) -> Any:
    """Return a number as text: columns without a header are called by their numbers, and -999 may stand for a gap."""
    return str(given) if type(given) in (int, float) else given


def _several(given: Any) -> Any:
    return [given] if isinstance(given, str | int | float) else given


Text = Annotated[str, BeforeValidator(_text)]
Texts = Annotated[tuple[Text, ...], BeforeValidator(_several)]


class SiteData(Contract):
    """The owner's settings for its files. They have the names and the meaning of the data options (docs/data.md,
    docs/data.md#tables).
    """

    format: str | None = optional(
        "The files' format; `csv` means any table. Default: detected from the task and the files."
    )
    test_share: float = Field(default=0.2, ge=0, lt=1, description="Share of the examples for the test set.")
    test_last: bool = Field(
        default=False, description="For series in tables or arrays: the latest examples are the test set."
    )
    test_by: Literal["content", "position"] = Field(
        default="content",
        exclude_if=lambda by: by == "content",
        description=(
            "What decides an example's set: its input or its person; or its position, which new examples change."
        ),
    )
    label_column: Text | None = optional("The label column of tables. Default: the task's.")
    labels_from: str | None = optional(
        "Where the class of each image, sound or log is: folders, names, a table, or a pattern. Default: detected."
    )
    person_column: Text | None = optional(
        "The column that says whose row it is. It is neither used nor described, and the rules then count people.",
        min_length=1,
    )
    time_column: Text | None = optional("The column with the times of logs. Default: the task's.")
    rate: Text | None = optional("The rows per second of logs without times.")
    encoding: str | None = optional(
        "The encoding of text that is not Unicode, such as windows-1252. Default: detected."
    )
    header: bool | None = optional("Whether the first row of a table has the names of the columns. Default: detected.")
    missing: Texts = Field(default=(), description="Further texts that stand for a gap in a table, such as -999.")
    totals: Literal["skip", "keep"] | None = optional("What to do with a last row that may be a total.")
    date_order: Literal["day-first", "month-first"] | None = optional("The meaning of 01/02/2024. Default: the task's.")
    decimal_mark: Literal["point", "comma"] | None = optional(
        "The meaning of 1.250. Default: what the other numbers show."
    )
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
        if self.test_by == "position" and self.person_column is not None:
            raise ValueError(
                'test_by = "position" would put rows of one person into both sets: remove it, or person_column'
            )
        return self

    def name_counted(self, *, are_grouped: bool) -> str:
        """Return the word for what the rules count.

        Without `person_column`, examples `are_grouped` if one file gives several.
        """
        if self.person_column is not None:
            return "people"
        return "recordings" if are_grouped else "examples"

    @property
    def day_first(self) -> bool | None:
        """Return whether dates begin with the day; None if the owner does not say."""
        return None if self.date_order is None else self.date_order == "day-first"
