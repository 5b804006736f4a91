"""Find the command that installs an extra. Edgetrain is on no public index: its name could install somebody else's package."""

import json
import shlex
import sys
from importlib import metadata
from pathlib import Path
from typing import Any, Final
from urllib.parse import urlsplit
from urllib.request import url2pathname

from edgetrain import __version__

NAME: Final = "edgetrain"
#: The file in which installers record a package's origin (PEP 610).
ORIGIN: Final = "direct_url.json"


def extra_command(extra: str) -> str:
    """Return the command that installs an extra from the same origin as Edgetrain itself."""
    origin = _origin()
    if origin is None:  # installed by name, so an index has it
        return f"pip install '{NAME}[{extra}]=={__version__}' (from the index that has Edgetrain)"
    url: str = origin["url"]
    if "vcs_info" in origin:
        version = origin["vcs_info"]
        return f"pip install '{NAME}[{extra}] @ {version['vcs']}+{url}@{version['commit_id']}'"
    if not url.startswith("file:"):
        return f"pip install '{NAME}[{extra}] @ {url}'"
    path = Path(url2pathname(urlsplit(url).path))
    wanted = shlex.quote(f"{path}[{extra}]")
    if not origin.get("dir_info", {}).get("editable"):
        return f"pip install {wanted}"
    return "make install" if Path(sys.prefix) == path / ".venv" else f"pip install --editable {wanted}"


def _origin() -> dict[str, Any] | None:
    """Return the installer's record; None if the package was installed by name, or is not installed at all."""
    try:
        text = metadata.distribution(NAME).read_text(ORIGIN)
    except metadata.PackageNotFoundError:
        text = None
    return None if text is None else json.loads(text)
