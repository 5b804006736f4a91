"""Build one part of a deployment's setup as a zip file: the web app, the sample digits, or a detector.

Usage: `python -m edgetrain.operating.setup.archives PART APPLICATION FOLDER`. The last line of the output is the file's
name.

The CDK's synthesis runs this as a separate process, because it must not load TensorFlow itself.

APPLICATION is the folder of the CDK application, which has `web/`. The part `objects` is the small pretrained detector,
and `coco` is DETR, whose weights may have to be downloaded.
"""

import sys
from pathlib import Path
from typing import Final

from edgetrain.common.entrances import IS_OWN_PROCESS
from edgetrain.common.gc_tuning import collect_rarely
from edgetrain.deployment.packaging.archive import digest, write_zip
from edgetrain.errors import EdgetrainError

#: A part -> its level of compression. Detectors are not compressed, because weights would shrink only by a tenth.
LEVELS: Final = {"web": 1, "digits": 1, "objects": 0, "coco": 0}


def write_archive(part: str, application: Path, folder: Path) -> Path:
    """Build a part, and return its archive in `folder`, which is named after its content."""
    entries = _build_entries(part, application)
    archive = folder / f"{part}-{digest(entries)[:32]}.zip"
    if not archive.exists():
        write_zip(entries, archive, LEVELS[part])
    return archive


def _build_entries(part: str, application: Path) -> dict[str, bytes]:
    """Return name -> content for a part's archive. Each part imports only what it needs."""
    if part == "web":
        from edgetrain.deployment.web_bundle import web_bundle
        from edgetrain.operating.setup.web_site import read_bundle

        return read_bundle(web_bundle(application, _say))
    if part == "digits":
        from edgetrain.operating.setup.sample import build_sample

        return build_sample(None, _say).to_entries()
    if part == "objects":
        from edgetrain.operating.setup.pretrained import describe_small_detector

        return describe_small_detector().to_entries()
    from edgetrain.operating.setup.first_detectors import describe_coco

    return describe_coco(_say).to_entries()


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
    collect_rarely()
    IS_OWN_PROCESS.set(True)
    sys.exit(main(*sys.argv[1:]))
