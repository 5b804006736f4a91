"""Rewrite every generated file that needs no measurement: `make generate`. Files that are current keep their bytes.

Lock files need a package registry (`make lock`), and tables of measured figures their benchmark (`--write`).
"""

import subprocess
import sys
from collections.abc import Callable
from typing import Final

from benchmarks.scale import fleet_price
from edgetrain.common.quiet import quiet
from edgetrain.documents import schemas
from edgetrain.server.api import openapi
from notebooks.strip import strip_all
from tests.helpers.templates import snapshots
from tools import (
    combinations,
    commands,
    console_types,
    costs,
    examples,
    generated_writers,
    golden,
    grants,
    metrics,
    options,
    postman,
    python_reference,
    ticket_schema,
)


def write_openapi() -> None:
    """Write the manual's copy of the API's description."""
    postman.OPENAPI.write_text(openapi.text_of(openapi.document()), encoding="utf-8")


def write_published_versions() -> None:
    """Write the versions of the web app's tests. The import is late, because TensorFlow's is noisy."""
    from tools import golden_versions

    golden_versions.write()


#: In this order, because the second and third read the first's file, and the table of grants reads the snapshots.
WRITERS: Final[dict[str, Callable[[], None]]] = {
    "the API's description": write_openapi,
    "the Postman collection": postman.write,
    "the console's types": console_types.write,
    "the web app's schema of a ticket": ticket_schema.write,
    "the snapshots of the templates": snapshots.write,
    "the table of grants": grants.write,
    "the schemas of documents": lambda: schemas.main(postman.DOCS / "reference"),
    "the reference of commands": commands.write,
    "the reference of Python": python_reference.write,
    "the tables of a run's settings": combinations.write,
    "the table of costs": costs.write,
    "the table of metrics": metrics.write,
    "the price of a fleet": fleet_price.write,
    "the image of generated writers": generated_writers.write,
    "the tutorials' examples": examples.write,
    "the notebooks, without outputs": strip_all,
    "the web app's golden vectors": golden.write,
    "the web app's published versions": write_published_versions,
}


def main() -> None:
    """Run all writers, and name each."""
    if options.write():
        # The other writers describe these classes, of which this process has imported the earlier versions.
        sys.stdout.write("edgetrain: generated the classes of the options\n")
        sys.stdout.flush()
        sys.exit(subprocess.call([sys.executable, "-m", "tools.generate"]))
    for name, write in WRITERS.items():
        sys.stdout.write(f"edgetrain: generating {name}\n")
        with quiet():
            write()


if __name__ == "__main__":
    main()
