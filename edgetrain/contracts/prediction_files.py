"""A file that is sent for predictions: the query of its pieces, and the records that are stored while it is answered.

The API stores the pieces, and its function then reads the whole file and stores its answers in *parts*.
docs/adr/0012-web-app.md has the reasons.
"""

from pydantic import Field

from edgetrain.contracts.base import Contract, Identifier
from edgetrain.contracts.predictions import PredictionsReply
from edgetrain.contracts.reading import ReadingQuery


class _SentFile(Contract):
    task: Identifier = Field(description="The task whose live version answers", examples=["objects"])
    name: str = Field(
        min_length=1,
        max_length=255,
        description="The file's name, without a folder. Its ending says the format",
        examples=["new.csv"],
    )
    size: int = Field(ge=0, le=999_999_999, description="The bytes of the whole file", examples=[1250])


# Pydantic puts the fields of the last base first.
class SentFile(ReadingQuery, _SentFile):
    """A file, and how it is to be read."""

    rate: float | None = Field(
        default=None, gt=0, allow_inf_nan=False, description="Only for a log without times: its rows per second"
    )


class FileJob(Contract):
    """The record of a file whose last piece has arrived. `sent_at` is in seconds since 1970."""

    file: SentFile
    sent_at: float


class FileRefusal(Contract):
    """Why a file gets no answers, with one of the API's error codes. The message may quote the file."""

    code: str
    message: str


class FileAnswers(PredictionsReply):
    """A part of a file's answers. The last one has the notes on the whole file."""

    version: int = Field(description="The version that has answered.")
    is_last: bool
