"""Add the CDK application, whose files pyproject.toml lists, and the engine in C to the wheel."""

import sys
from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface

#: The application's folder in the wheel (edgetrain/common/application/files.py reads it there).
PACKED = "edgetrain/deployment/packed"
#: The engine's folder (edgetrain/models/runtime/native/library.py).
LIBRARIES = "edgetrain/models/runtime/native/libraries"


class ApplicationHook(BuildHookInterface[Any]):
    """Adds files to wheels. An editable installation uses the application in the checkout."""

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        """Add each file and folder that matches a pattern of `application`, and the engine for each system and machine.

        Raises:
            FileNotFoundError: a pattern matches nothing.
        """
        if version == "editable":
            return
        root = Path(self.root)
        for pattern in self.config["application"]:
            paths = sorted(root.glob(pattern))
            if not paths:
                raise FileNotFoundError(f"{root} has no {pattern}, which is part of the CDK application")
            for path in paths:
                build_data["force_include"][str(path)] = f"{PACKED}/{path.relative_to(root).as_posix()}"
        for path in self._engines(root):
            build_data["force_include"][str(path)] = f"{LIBRARIES}/{path.name}"

    def _engines(self, root: Path) -> list[Path]:
        """Build all engines, or none if that is not possible here: programs then run in LiteRT."""
        sys.path.insert(0, str(root))
        try:
            from edgetrain.models.runtime.native.build import BuildFailed, built_for_all
        except ImportError as error:  # Edgetrain does not run on this system, as its commands will say
            self.app.display_warning(f"The wheel has no engine in C: {error}")
            return []
        finally:
            sys.path.remove(str(root))
        try:
            return built_for_all(root / "build" / "engines")
        except BuildFailed as error:
            self.app.display_warning(f"The wheel has no engine in C: {error}")
            return []
