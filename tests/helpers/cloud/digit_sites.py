"""Sites of the task `digits`, as their owners set them up: the data, and the policy's file."""

import io
from collections.abc import Mapping
from pathlib import Path

import numpy as np
from sklearn.datasets import load_digits

from edgetrain.cloud.connection import Connection
from edgetrain.common.reporter import SILENT
from edgetrain.sdk.deployment import Deployment
from edgetrain.sdk.sites.owner import new_site

TASK = "digits"
FILE = "digits.npz"
EXAMPLES = 200


def digits(part: int = 0) -> bytes:
    """Return a file with examples that no other `part` has."""
    data = load_digits()
    rows = slice(part * EXAMPLES, (part + 1) * EXAMPLES)
    file = io.BytesIO()
    np.savez(file, x=(data.images[rows, ..., None] / 16).astype(np.float32), y=data.target[rows])
    return file.getvalue()


def store_digits(owner: Connection, bucket: str) -> str:
    """Create a bucket with the first part of the examples, and return their place."""
    s3 = owner.client("s3")
    region = s3.meta.region_name
    where = {} if region == "us-east-1" else {"CreateBucketConfiguration": {"LocationConstraint": region}}
    s3.create_bucket(Bucket=bucket, **where)
    s3.put_object(Bucket=bucket, Key=f"{TASK}/{FILE}", Body=digits())
    return f"s3://{bucket}/{TASK}/"


def invited(
    operator: Connection,
    name: str,
    account: str | None,
    data: str,
    folder: Path,
    edits: Mapping[str, str] | None = None,
) -> Path:
    """Invite a site, in an account or else on a server, and return its first policy,
    with `edits` (text -> its replacement).
    """
    sites = Deployment(lambda: operator, SILENT).sites
    file = folder / name / "site.toml"
    new_site(
        sites.invite(name, task=TASK, account=account, server=account is None),
        data,
        file,
        epsilon=False,
        progress=False,
    )
    for old, new in (edits or {}).items():
        assert old in file.read_text()
        file.write_text(file.read_text().replace(old, new))
    return file
