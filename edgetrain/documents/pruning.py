"""The JSON document of `edgetrain prune`.

`Deployment.prune` returns it, and `--json` prints it. `documents/schemas.py` publishes its JSON Schema, which includes
the classes' docstrings and the fields' descriptions.
"""

from typing import Literal

from pydantic import Field

from edgetrain.contracts.base import Document

#: What can be pruned. An evaluation is a run without rounds, and a training is a central one. A stray file is a file in
#: a task's uploaded sources that the task's code does not name. `pruning/selection.py` derives the user's choices from
#: these names.
Kind = Literal["run", "evaluation", "training", "version", "dataset", "stray-file"]


class PrunedItem(Document):
    """A run, an evaluation, a central training, a version, a data set, or a stray file,
    whose id is its path in the task's folder.
    """

    task: str
    kind: Kind
    id: str
    created_at: str
    bytes: int = Field(description="What its deletion frees, with noncurrent S3 versions; 0 if it stays.")
    why: str | None = Field(description="Why it stays; null if it goes.")


class PruneDocument(Document):
    """`edgetrain prune --json`."""

    is_done: bool = Field(description="False for a preview, which has changed nothing.")
    deleted: tuple[PrunedItem, ...] = Field(description="What was deleted, or in a preview would be.")
    kept: tuple[PrunedItem, ...]
    bytes: int = Field(description="The sum over `deleted`. An object that several data sets share counts once.")


#: Name of the schema's file -> the document.
PRUNING_DOCUMENTS: dict[str, type[Document]] = {"prune": PruneDocument}
