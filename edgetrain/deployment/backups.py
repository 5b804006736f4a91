"""Find and delete the backups that `migrations/folders/data_dir.py` makes of the embedded cloud's data directory."""

import shutil
from pathlib import Path
from urllib.parse import urlsplit

from edgetrain.common.scratch_folders import open_scratch
from edgetrain.errors import UsageError
from edgetrain.migrations.folders.data_dir import BACKUPS
from localcloud.accounts.folders import additional_folders
from localcloud.found import running_clouds
from localcloud.running import status


def find_data_dir(endpoint: str | None) -> Path | None:
    """Return the data directory of the embedded cloud on this machine of which an account has this URL, or None."""
    url = urlsplit(endpoint or "")
    if url.hostname not in ("127.0.0.1", "localhost"):
        return None
    for cloud in running_clouds():
        accounts = (cloud, *map(status, additional_folders(cloud.data_dir)))
        if any(account is not None and urlsplit(account.endpoint).port == url.port for account in accounts):
            return cloud.data_dir
    return None


def find_backups(endpoint: str | None) -> Path | None:
    """Return the folder with all backups of the embedded cloud at this URL, or None if it has none."""
    data_dir = find_data_dir(endpoint)
    return data_dir / BACKUPS if data_dir is not None and any(data_dir.glob(f"{BACKUPS}/*")) else None


def delete_backups(backups: Path) -> None:
    """Delete the folder that `find_backups` has returned.

    Raises:
        UsageError: a cloud runs on one of the backups, or a file cannot be deleted.
    """
    folders = [folder for folder in backups.iterdir() if folder.is_dir()]
    if used := [folder for folder in folders if status(folder) is not None]:
        raise UsageError(f"a cloud runs on the backup {used[0]}: stop it with `edgetrain down --data-dir {used[0]}`")
    try:
        # They lose their names first, so that an interruption leaves no part of one that looks complete.
        with open_scratch(backups) as scratch:
            for folder in folders:
                if folder.exists() and folder != scratch:  # opening has removed abandoned scratch folders
                    folder.rename(scratch / folder.name)
        shutil.rmtree(backups)
    except OSError as error:
        raise UsageError(f"{error.filename} cannot be deleted ({error.strerror}): check its permissions") from error
