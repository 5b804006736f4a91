"""The regions that an account has enabled, and the operations of AWS Account Management that change them."""

from pathlib import Path
from typing import Final

from localcloud.accounts.folders import check_region
from localcloud.errors import UsageError
from localcloud.iam.operations import json_of
from localcloud.json_api import JSON, Refused, invalid, json_reply
from localcloud.place import REGION
from localcloud.wsgi import Reply, Request

#: The regions from before 20 March 2019. All later ones are opt-in regions
#: (https://docs.aws.amazon.com/accounts/latest/reference/manage-acct-regions.html).
ENABLED_BY_DEFAULT: Final = frozenset(
    {
        *("us-east-1", "us-east-2", "us-west-1", "us-west-2", "ca-central-1", "sa-east-1"),
        *("eu-central-1", "eu-north-1", "eu-west-1", "eu-west-2", "eu-west-3"),
        *("ap-northeast-1", "ap-northeast-2", "ap-northeast-3", "ap-south-1", "ap-southeast-1", "ap-southeast-2"),
    }
)
#: The folder with an empty file for each opt-in region that was enabled, in the account's data directory.
FOLDER: Final = "regions"


class Regions:
    """Answers EnableRegion, DisableRegion and GetRegionOptStatus.

    A change takes effect at once. `REGION`, in which this account's services run, is always enabled.
    """

    def __init__(self, data_dir: Path) -> None:
        self._folder = data_dir / FOLDER

    def is_enabled(self, region: str) -> bool:
        """Return whether the account's credentials are valid in a region."""
        return region in ENABLED_BY_DEFAULT or region == REGION or (self._folder / region).is_file()

    def answer(self, request: Request) -> Reply:
        """Answer a request of the service's REST API, whose path names the operation. An error becomes a reply, too."""
        try:
            return self._answer(request.path, str(json_of(request).get("RegionName")))
        except UsageError as error:
            return invalid(str(error)).reply(JSON)
        except Refused as refused:
            return refused.reply(JSON)

    def _answer(self, path: str, region: str) -> Reply:
        """Do the operation of this path. Raises `Refused`, or `UsageError` if AWS has no such region."""
        if path not in {"/getRegionOptStatus", "/enableRegion", "/disableRegion"}:
            raise Refused("UnknownOperationException", f"{path} is not part of the embedded cloud", 404)
        # The name is used as a file's name below, which is safe only after this check.
        check_region(region)
        if path == "/getRegionOptStatus":
            chosen = "ENABLED" if self.is_enabled(region) else "DISABLED"
            status = "ENABLED_BY_DEFAULT" if region in ENABLED_BY_DEFAULT else chosen
            return json_reply({"RegionName": region, "RegionOptStatus": status}, JSON)
        if region in ENABLED_BY_DEFAULT or region == REGION:
            raise invalid(f"{region} is always enabled for this account")
        if path == "/enableRegion":
            self._folder.mkdir(exist_ok=True)
            (self._folder / region).touch()
        else:
            (self._folder / region).unlink(missing_ok=True)
        return json_reply({}, JSON)
