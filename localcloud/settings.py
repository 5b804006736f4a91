"""The settings of an embedded cloud, which are fixed when it starts.

The cloud runs as a separate process. `process.py` passes the settings to it as JSON on the command line, and `cloud.py`
hands them to the services.
"""

import json
from dataclasses import asdict, dataclass
from typing import Any

from localcloud import limits

#: Modules that are imported once, if they are installed or in a layer. Function processes are forked afterwards, and so
#: share them.
PRELOADED = ("boto3", "pydantic", "numpy")


@dataclass(frozen=True, kw_only=True)
class Settings:
    """Options for starting a cloud.

    Attributes:
        assemblies: Glob patterns of absolute paths to cloud assemblies, the folders that `cdk synth` writes. The cloud
            finds the container images that it runs in them.
        preloaded: Modules from layers that are imported once for all function processes.
        decisions: The path of a file in which IAM records each distinct decision to allow or deny a request.
            `localcloud.iam.composed.read_observations` reads it.
        lambda_concurrency: The first account's quota of concurrent Lambda executions.
        replayable: Whether the file `decisions` also gets the inputs of each decision, and every request to DynamoDB
            with its answer.
    """

    assemblies: tuple[str, ...] = ()
    preloaded: tuple[str, ...] = PRELOADED
    decisions: str | None = None
    lambda_concurrency: int = limits.LAMBDA_CONCURRENT_EXECUTIONS
    replayable: bool = False

    def __post_init__(self) -> None:
        if self.replayable and self.decisions is None:
            raise ValueError("`replayable` needs a file to record in: set `decisions`")

    def to_json(self) -> str:
        """Serialise the settings as one line for the process's command line."""
        return json.dumps(asdict(self))

    @classmethod
    def from_json(cls, text: str) -> "Settings":
        """Parse the output of `to_json`."""
        read: dict[str, Any] = json.loads(text)
        # JSON has turned the tuples into lists.
        return cls(**{**read, "assemblies": tuple(read["assemblies"]), "preloaded": tuple(read["preloaded"])})


DEFAULTS = Settings()
