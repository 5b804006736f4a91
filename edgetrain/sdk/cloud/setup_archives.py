"""Build one part of a deployment's setup as a zip file: the web app, the sample digits, or a detector.

Usage: `python -m edgetrain.sdk.cloud.setup_archives PART APPLICATION FOLDER`. The last line of the output is the file's
name.

The CDK's synthesis runs this as a separate process, because it must not load TensorFlow itself.

APPLICATION is the folder of the CDK application, which has `web/`. The part `objects` is the small pretrained detector,
and `coco` is DETR, whose weights may have to be downloaded.
"""

import sys
from pathlib import Path

from edgetrain.deployment.packaging.archive import digest, write_zip
from edgetrain.deployment.web_bundle import web_bundle
from edgetrain.errors import EdgetrainError
from edgetrain.sdk.cloud.web_site import read_bundle
from edgetrain.sdk.data.sample import build_sample
from edgetrain.sdk.models.first_detectors import describe_coco
from edgetrain.sdk.models.pretrained import describe_small_detector

#: The fastest compression, because weights hardly shrink.
LEVEL = 1


def write_archive(part: str, application: Path, folder: Path) -> Path:
    """Build a part, and return its archive in `folder`, which is named after its content."""
    builders = {
        "web": lambda: read_bundle(web_bundle(application, _say)),
        "digits": lambda: build_sample(None, _say).to_entries(),
        "objects": lambda: describe_small_detector().to_entries(),
        "coco": lambda: describe_coco(_say).to_entries(),
    }
    entries = builders[part]()
    archive = folder / f"{part}-{digest(entries)[:32]}.zip"
    if not archive.exists():
        write_zip(entries, archive, LEVEL)
    return archive


def main(part: str, application: str, folder: str) -> int:
    """Print the archive's name and return 0, or print why it cannot be built and return 1."""
    try:
        line = write_archive(part, Path(application), Path(folder)).name
        code = 0
    # The ImportError arises on systems that lack the client library for downloading pretrained models.
    except (EdgetrainError, OSError, ImportError) as error:
        line = " ".join(str(error).split())
        code = 1
    sys.stdout.write(f"{line}\n")
    return code


def _say(line: str) -> None:
    sys.stderr.write(f"edgetrain: {line}\n")


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
