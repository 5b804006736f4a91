"""The settings of a cloud, passed to its process."""

import json
from dataclasses import asdict, dataclass
from typing import Any

from localcloud import limits

#: Modules that function processes share, if they are installed or in a layer.
PRELOADED = ("boto3", "pydantic", "numpy")


@dataclass(frozen=True, kw_only=True)
class Settings:
    """Options for starting a cloud.

    Attributes:
        assemblies: Glob patterns of absolute paths to the CDK's cloud assemblies, whose container images it runs.
        preloaded: Modules from layers that are imported once for all function processes.
        decisions: A file for each distinct decision of IAM (`localcloud.iam.composed.read_observations`).
        lambda_concurrency: The first account's quota of concurrent executions.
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
        return cls(**{**read, "assemblies": tuple(read["assemblies"]), "preloaded": tuple(read["preloaded"])})


DEFAULTS = Settings()
