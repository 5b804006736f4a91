"""Writes the JSON Schemas of the documents: `python -m edgetrain.documents.schemas FOLDER`.

A *document* is a result of the Python API, which a command prints with `--json`. Each imported dict maps names to the
classes of one topic's documents. `make generate` writes the schemas into docs/reference/.
"""

import json
import sys
from pathlib import Path
from typing import Any

from pydantic import BaseModel
from pydantic.json_schema import GenerateJsonSchema

from edgetrain.common.whole_files import write_files
from edgetrain.common.whole_folders import update_folder
from edgetrain.contracts.schedules import SchedulesDocument
from edgetrain.documents.comparison import COMPARISON_DOCUMENTS
from edgetrain.documents.feedback import FEEDBACK_DOCUMENTS
from edgetrain.documents.fleet import DEVICE_DOCUMENTS
from edgetrain.documents.general import DOCUMENTS
from edgetrain.documents.models import MODEL_DOCUMENTS
from edgetrain.documents.privacy import PRIVACY_DOCUMENTS
from edgetrain.documents.pruning import PRUNING_DOCUMENTS
from edgetrain.documents.runs import RUN_DOCUMENTS
from edgetrain.documents.sites import SITE_DOCUMENTS
from edgetrain.documents.users import USER_DOCUMENTS
from edgetrain.server.api.task_state.messages import TaskStates

DIALECT = "https://json-schema.org/draft/2020-12/schema"
#: The name of a class that the API returns, too -> its public name in Python and in these schemas.
PUBLIC_NAMES = {"DeviceEntry": "DeviceDocument", "DeviceModelEntry": "DeviceTask"}


class _WithPublicNames(GenerateJsonSchema):
    """Names the definitions of a schema by `PUBLIC_NAMES`."""

    def normalize_name(self, name: str) -> str:
        return super().normalize_name(PUBLIC_NAMES.get(name, name))


def schemas() -> dict[str, dict[str, Any]]:
    """Return file name -> schema.

    A field that is printed even if it is null is required. Only those that may be left out of a document are not.
    """
    return {
        f"{name}.schema.json": {"$schema": DIALECT}
        | document.model_json_schema(mode="serialization", schema_generator=_WithPublicNames)
        for name, document in dict[str, type[BaseModel]](
            DOCUMENTS
            | COMPARISON_DOCUMENTS
            | MODEL_DOCUMENTS
            | PRIVACY_DOCUMENTS
            | PRUNING_DOCUMENTS
            | RUN_DOCUMENTS
            | FEEDBACK_DOCUMENTS
            | DEVICE_DOCUMENTS
            | USER_DOCUMENTS
            | SITE_DOCUMENTS
            | {"schedules": SchedulesDocument, "state": TaskStates}
        ).items()
    }


def format_schema(schema: dict[str, Any]) -> str:
    """Format a schema for its file."""
    return json.dumps(schema, indent=2, ensure_ascii=False) + "\n"


def main(folder: Path) -> None:
    """Write every schema into `folder`."""
    # The files are written into a temporary folder, `staged`, and move into `folder` only if all have succeeded.
    with update_folder(folder) as update:
        write_files(update.staged, {name: format_schema(schema).encode() for name, schema in schemas().items()})


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit("usage: python -m edgetrain.documents.schemas FOLDER")
    main(Path(sys.argv[1]))
