"""Find the endpoint configurations that promotions created up to release 0.3.

No stack owns them, so `edgetrain remove` has to delete them itself.
"""

import re
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from mypy_boto3_sagemaker import SageMakerClient

#: A name has at most this many characters of the endpoint's, and then `ENDING`: the version and a random part.
ENDPOINT_CHARACTERS: Final = 42
ENDING: Final = re.compile(r"-v\d+-[0-9a-f]{8}")


def promoted_configs(sagemaker: "SageMakerClient", endpoint: str) -> list[str]:
    """Return the names of those that were created for an endpoint."""
    prefix = endpoint[:ENDPOINT_CHARACTERS].rstrip("-")
    pages = sagemaker.get_paginator("list_endpoint_configs").paginate(NameContains=prefix)
    names = (config["EndpointConfigName"] for page in pages for config in page["EndpointConfigs"])
    return [name for name in names if name.startswith(prefix) and ENDING.fullmatch(name.removeprefix(prefix))]
