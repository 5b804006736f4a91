"""The reading options as the settings of a site's policy, and as the query of a prediction.

`make generate` writes this file from `edgetrain/common/reading_options.py`, which says what each option means.
"""

from typing import Literal

from pydantic import Field

from edgetrain.contracts.base import Contract, optional
from edgetrain.contracts.texts import Texts


class ReadingSettings(Contract):
    """The reading options of a site or a device. `header = false` stands for `--no-header`."""

    encoding: str | None = optional()
    header: bool | None = optional()
    missing: Texts = ()
    totals: Literal["skip", "keep"] | None = optional()
    date_order: Literal["day-first", "month-first"] | None = optional()
    decimal_mark: Literal["point", "comma"] | None = optional()
    sheet: str | None = optional()


class ReadingQuery(Contract):
    """The reading options of `POST /predictions`."""

    date_order: Literal["day-first", "month-first"] | None = Field(
        default=None, description="Only for rows: the meaning of 01/02/2024, in place of the task's"
    )
    decimal_mark: Literal["point", "comma"] | None = Field(
        default=None, description="Only for rows: the meaning of 1.250 in text, in place of the task's"
    )
