"""Open a site's data: below a prefix of a bucket, or in a folder of a server.

A *site* is an organisation that trains where its data are. Its *policy* has `rules` for each task, whose `data` is an
S3 URL or a path. Either way, readers get a local folder.
"""

from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import Final, NamedTuple

from botocore.exceptions import ClientError

from edgetrain.clients.shared.results import hash_versions, list_versions
from edgetrain.clients.site.mirror import mirror
from edgetrain.common.text.paths import from_home
from edgetrain.contracts import TaskPolicy
from edgetrain.errors import DataFileInvalid
from edgetrain.storage.base import ObjectStore
from edgetrain.storage.failures import code_of, is_about_key, message_of

#: Takes a task's name and its rules. Returns the folder with its files, and a hash that changes when they do.
OpenData = Callable[[str, TaskPolicy], tuple[Path, str]]


class Remedies(NamedTuple):
    """The remedies that a message gives when AWS denies access to the data's bucket, or to their KMS key."""

    bucket: str
    key: str


#: The remedies for a deployed site, whose function reads the data with its IAM role.
FOR_THE_ROLE: Final = Remedies(
    bucket="expected an existing bucket in the site's region, whose policy does not deny the site's role",
    key=(
        "name the data's key as data_key in the site's policy (`edgetrain site check` shows it), and deploy the site; "
        "the key has to be enabled, and its own policy has to allow kms:Decrypt to this role or to the account"
    ),
)
#: The remedies for a person or a server that reads with its own AWS credentials.
FOR_THE_USER: Final = Remedies(
    bucket=(
        "expected an existing bucket, and credentials with s3:ListBucket and s3:GetObject for it; "
        "AWS_PROFILE chooses other credentials, and AWS_ENDPOINT_URL_S3 another server"
    ),
    key="expected an enabled KMS key with which you may decrypt (kms:Decrypt)",
)
#: The remedy for objects in Glacier, or in an archive of Intelligent-Tiering.
FOR_ARCHIVED: Final = "restore the archived objects with `aws s3api restore-object`, or name a prefix without them"


@contextmanager
def explained(address: str | None, remedies: Remedies) -> Iterator[None]:
    """Turn AWS's refusal to read the data at an address into `DataFileInvalid`, with its cause and the remedy."""
    try:
        yield
    except ClientError as error:
        remedy = remedies.key if is_about_key(error) else remedies.bucket
        if code_of(error) == "InvalidObjectState":
            remedy = FOR_ARCHIVED
        raise DataFileInvalid(f"{address} cannot be read ({code_of(error)}: {message_of(error)}): {remedy}") from error


def in_buckets(bucket_of: Callable[[str], ObjectStore], copies: Path, remedies: Remedies = FOR_THE_ROLE) -> OpenData:
    """Return a function that keeps a copy of each task's objects below the folder `copies`.

    `bucket_of` opens a bucket by its name. Each call copies only what has changed, and deletes what is gone.
    """

    def open_data(task: str, rules: TaskPolicy) -> tuple[Path, str]:
        # `in_s3` is None if `data` is not an S3 URL. This function is meant only for policies whose data are in S3.
        bucket, prefix = rules.in_s3 or ("", "")
        with explained(rules.data, remedies):
            return copies / task, mirror(bucket_of(bucket), prefix, copies / task)

    return open_data


def in_folders(beside: Path) -> OpenData:
    """Return a function that finds each task's folder. Relative paths begin in the folder `beside`."""

    def open_data(task: str, rules: TaskPolicy) -> tuple[Path, str]:
        folder = beside / from_home(rules.data or "")
        if rules.data is None or not folder.is_dir():
            raise DataFileInvalid(f"tasks.{task}.data is {rules.data!r}: expected the folder with the task's files")
        return folder, hash_versions(list_versions(folder))

    return open_data


def as_placed(sentence: str, opened: Mapping[Path, TaskPolicy]) -> str:
    """Replace the opened folders in a message by the places that the policy names.

    The site's owner knows the data by those, and not by the folder of a copy. `opened` has the rules of each folder.
    """
    for folder, rules in opened.items():
        sentence = sentence.replace(str(folder), (rules.data or "").rstrip("/"))
    return sentence
