"""How a site or a device has divided its data into a training and a test set (ADR 61). None of this leaves it."""

import hashlib
import json
from typing import Any, Self

from pydantic import TypeAdapter

from edgetrain.contracts.base import Contract
from edgetrain.contracts.sites.data import SiteData
from edgetrain.contracts.tasks import NO_SOURCES, TaskSpec


class Division(Contract):
    """One way to read the files and to hold out a test set. With a `test_share` of 0, all examples train."""

    spec: TaskSpec
    settings: SiteData
    #: The column that names the sources, or "none". By default the readers look for sources.
    sources: str | None = None
    #: The column whose ids the readers have taken as the sources, whether it was named or found.
    id_column: str | None = None
    #: Whether the latest examples are tested, by the settings or by the reader's choice.
    tests_latest: bool = False
    #: Whether an epsilon for examples relies on it, so that no person's data may move another's side.
    is_private: bool = False
    #: Whether it was used before there was a record, so that only its rule says which examples have trained.
    is_assumed: bool = False
    #: For a trainer's own `read`: a value that stays the same as long as its items have the same numbers.
    numbering: str | None = None

    @property
    def encoding(self) -> str:
        """Return a text that is the same if files give the same examples."""
        names = ("kind", "x", "y", "labels", "heads", "input_spec", "preprocessing")
        parts = TypeAdapter(Any).dump_python([getattr(self.spec, name) for name in names], mode="json")
        spec = json.dumps(parts, sort_keys=True)
        return spec + self.settings.model_dump_json(exclude={"test_share", "test_by"}, exclude_defaults=True)

    @property
    def name(self) -> str:
        """Return a hash of all that decides the examples and their sides. The task's model has no part in that."""
        rule = self.model_dump_json(exclude={"spec"}, exclude_defaults=True)
        return hashlib.sha256((self.encoding + rule).encode()).hexdigest()

    @property
    def is_by_content(self) -> bool:
        """Return whether each example's side follows from the example alone."""
        return not self.tests_latest and self.settings.test_by == "content"

    def keeps_tests_of(self, earlier: Self) -> bool:
        """Return whether the test examples of an `earlier` division stay held out under this one."""
        return not self.tests_latest and self.settings.test_share >= earlier.settings.test_share > 0

    def without_tests(self) -> Self:
        """Return the division that reads the same examples, and holds none out."""
        settings = self.settings.model_copy(update={"test_share": 0.0})
        return self.model_copy(update={"settings": settings, "sources": NO_SOURCES, "is_assumed": False})


class UnrecordedTraining(Contract):
    """The tasks, as they were then, with which an owner has trained before it had a record of the examples."""

    specs: tuple[TaskSpec, ...] = ()
    #: Whether there were further ones, whose `task.json` is gone.
    has_others: bool = False
