"""The API's response about central trainings. Its docstring is part of the API's reference."""

from edgetrain.contracts import Contract, Identifier
from edgetrain.contracts.listed.trainings import TrainingEntry


class TrainingList(Contract):
    """Some central trainings, newest first. `next` is for the following page; null: this is the last page."""

    trainings: tuple[TrainingEntry, ...]
    # The client sends this value with its request for the following page.
    next: Identifier | None
