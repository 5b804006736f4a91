"""Build the archives with which a deployment fills itself: the web app, the sample digits and the detectors.

`stacks/application.py` calls `build_setup_archives` during the synthesis. The archives become assets of the custom
resource `Setup` (`stacks/constructs/setup.py`), which stores their contents while the stack is deployed. Each of these
contents is a *part*, and `PARTS` has the parts' names for messages.

A child process builds each archive. A small text file in the cache, the *record*, is named by the hash of the sources,
and has the name of the resulting zip file. So a part is built again only after its sources have changed.
"""

import subprocess
import sys
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

from edgetrain.aws.setup_parts import PARTS, Part
from edgetrain.common.application.sources import PACKAGE, read_files
from edgetrain.common.whole_files import replace_file
from edgetrain.deployment.packaging.archive import digest
from edgetrain.deployment.web_bundle import WEB, source_hash
from edgetrain.errors import BuildFailed
from stacks.project import PROJECT

CACHE: Final = PROJECT / "build" / "setup"
#: The module that the child process runs. Its arguments are the part, the project's folder and the output folder.
BUILDER: Final = "edgetrain.operating.setup.archives"


@dataclass(frozen=True)
class SetupArchives:
    """The result of `build_setup_archives`.

    `built` has the zip file of each part, whose name contains the hash of its content. `unbuilt` are the parts whose
    build has failed.
    """

    built: Mapping[Part, Path] = field(default_factory=dict)
    unbuilt: tuple[Part, ...] = ()


def build_setup_archives(parts: Iterable[Part], cache: Path = CACHE, project: Path = PROJECT) -> SetupArchives:
    """Return the archives of these parts, from the cache if possible.

    A failed build is printed and not raised, because the application can be deployed without that part. `project` is
    the application's folder.
    """
    wanted = tuple(parts)
    if not wanted:
        return SetupArchives()
    # A change of the package's code builds every part again. The web app also depends on its own sources.
    code = digest(read_files(project, (PACKAGE,)))[:16]
    built = {}
    unbuilt = []
    for part in wanted:
        sources = code
        if part == "web" and (project / WEB).is_dir():
            sources += source_hash(project / WEB)[:16]
        try:
            built[part] = _find_or_build(part, cache / f"{part}-{sources}.txt", project)
        except BuildFailed as error:
            sys.stderr.write(f"edgetrain: the templates will not bring {PARTS[part]}: {error}\n")
            unbuilt.append(part)
    return SetupArchives(built, tuple(unbuilt))


def _find_or_build(part: Part, record: Path, project: Path) -> Path:
    """Return the archive that the file `record` names, after building it if there is none. Raises `BuildFailed`."""
    if record.is_file() and (archive := record.parent / record.read_text()).is_file():
        return archive
    sys.stderr.write(f"edgetrain: packing {PARTS[part]} (only after changes)\n")
    command = [sys.executable, "-m", BUILDER, part, str(project), str(record.parent)]
    done = subprocess.run(
        command, cwd=project, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, check=False
    )
    # The builder's last line is the archive's file name, or its error message if it has failed.
    last_line = done.stdout.strip().rpartition("\n")[2]
    if done.returncode:
        raise BuildFailed(last_line or f"its build has ended with exit code {done.returncode}")
    replace_file(record, last_line.encode())
    return record.parent / last_line
