"""The data directories of a cloud's accounts: those of additional accounts are in the first account's.

The *first* account is the one that every embedded cloud has; `FIRST` is its id and region. An additional account has
the directory `accounts/<id>` inside the first one's.
"""

import json
import re
from dataclasses import asdict
from pathlib import Path
from typing import Final

from localcloud.errors import StoreUnreadable, UsageError
from localcloud.place import FIRST, Place

ACCOUNTS: Final = "accounts"
#: The file with the id and region of an additional account, in its data directory.
PLACE_FILE: Final = "account.json"
ACCOUNT_ID: Final = re.compile(r"[0-9]{12}")


def folder_of(data_dir: Path, account: str) -> Path:
    """Return the data directory of an account, given that of any account of the same cloud. It may not exist.

    Raises:
        UsageError: `account` is not an account's id.
    """
    if ACCOUNT_ID.fullmatch(account) is None:
        raise UsageError(f"{account!r} is not the id of an account", "expected twelve digits, such as 111122223333")
    first = first_folder(data_dir)
    return first if account == FIRST.account else first / ACCOUNTS / account


def first_folder(data_dir: Path) -> Path:
    """Return the data directory of the first account, given that of any account of the same cloud."""
    return data_dir.parent.parent if is_further(data_dir) else data_dir


def is_further(folder: Path) -> bool:
    """Return whether a folder is the data directory of an additional account."""
    return folder.parent.name == ACCOUNTS and (folder / PLACE_FILE).is_file()


def additional_folders(data_dir: Path) -> list[Path]:
    """List the data directories of the additional accounts in a first account's data directory."""
    return sorted(file.parent for file in data_dir.glob(f"{ACCOUNTS}/*/{PLACE_FILE}"))


def place_in(folder: Path) -> Place:
    """Return the account and region of a data directory.

    Raises:
        StoreUnreadable: the file that names them is damaged.
    """
    if not is_further(folder):
        return FIRST
    file = folder / PLACE_FILE
    try:
        return Place(**json.loads(file.read_text()))
    except (ValueError, TypeError) as error:
        raise StoreUnreadable(
            f"{file} cannot be read ({error})", "restore it from a backup, or delete its folder"
        ) from error


def check_region(region: str) -> None:
    """Raise `UsageError` unless AWS has this region."""
    from botocore.session import get_session

    if region not in get_session().get_available_regions("lambda"):
        raise UsageError(f"{region!r} is not a region of AWS", "expected a name such as eu-central-1")


def record_place(folder: Path, place: Place) -> None:
    """Make an existing folder the data directory of an additional account."""
    # The file is renamed into place, so that other processes never read a part of it.
    new = folder / f"{PLACE_FILE}.new"
    new.write_text(json.dumps(asdict(place)) + "\n")
    new.replace(folder / PLACE_FILE)
