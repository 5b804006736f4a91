"""The AWS account and region of this process, which together are called its *place*.

Each account of a cloud is a separate process, and gets its place from its environment. Any other process has the first
account's.
"""

import os
from dataclasses import dataclass
from typing import Final

ACCOUNT_VARIABLE: Final = "LOCALCLOUD_ACCOUNT"
REGION_VARIABLE: Final = "LOCALCLOUD_REGION"


@dataclass(frozen=True)
class Place:
    """An account, and the one region in which it has resources."""

    account: str
    region: str

    def bucket_location(self) -> dict[str, dict[str, str]]:
        """Return the parameters with which CreateBucket creates a bucket in this region.

        CreateBucket takes no such parameter for us-east-1, S3's oldest region.
        """
        return {} if self.region == "us-east-1" else {"CreateBucketConfiguration": {"LocationConstraint": self.region}}


#: The place of a cloud's first account, which is the only one unless more are added.
FIRST: Final = Place("123456789012", "us-east-1")
ACCOUNT: Final = os.environ.get(ACCOUNT_VARIABLE, FIRST.account)
REGION: Final = os.environ.get(REGION_VARIABLE, FIRST.region)
HERE: Final = Place(ACCOUNT, REGION)
PARTITION: Final = "aws"
LOOPBACK: Final = "127.0.0.1"
