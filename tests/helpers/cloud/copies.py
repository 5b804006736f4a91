"""Deploy the application once for all parts of a run, and give each cloud a copy of that data directory."""

import os
import shutil
from pathlib import Path

from edgetrain.cli.cloud import deploy_application
from edgetrain.common.locks import locked
from edgetrain.common.whole_files import create_folder
from edgetrain.deployment import process
from tests.parts.running import SHARED_FOLDER_VARIABLE


def copy_deployment(data_dir: Path, **context: str) -> None:
    """Fill a data directory, so that its cloud restores the application, which is quicker than deploying it.

    Without the folder that the parts of a run share, this does nothing, because one copy would not repay the original.
    The caller deploys in either case, and then finds the stacks unchanged. `context` has the deployment's settings.
    """
    if not (shared := os.environ.get(SHARED_FOLDER_VARIABLE)):
        return
    original = Path(shared, "-".join(["deployed-cloud", *context, *context.values()]))
    with locked(Path(shared)):
        if not original.exists():
            with create_folder(original) as unfinished:
                _deploy_and_stop(unfinished, context)
    shutil.copytree(original, data_dir, symlinks=True, dirs_exist_ok=True)


def _deploy_and_stop(data_dir: Path, context: dict[str, str]) -> None:
    running = process.start(data_dir, port=0)
    try:
        deploy_application(running.endpoint, context=context)
    finally:
        process.stop(data_dir)
