"""An embedded cloud with everything needed for detections and predictions, deployed for one benchmark."""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from edgetrain.cli.cloud import deploy_application
from edgetrain.cli.demos.federation import fresh_cloud
from edgetrain.cloud.connection import Connection
from edgetrain.cloud.outputs import read_outputs
from edgetrain.common.reporter import SILENT
from edgetrain.operating.users.accounts import add_machine
from edgetrain.operating.users.sign_in import connect_sign_in
from edgetrain.operating.users.tokens import fetch_token
from edgetrain.sdk.deployment import Deployment

STACKS: Final = ("EdgetrainEdge",)
MACHINE: Final = "benchmark"
STAGE: Final = "api"
ROUTES: Final = ("POST /detections", "POST /predictions")
MANY: Final = 5_000


@dataclass(frozen=True)
class DeployedApi:
    """A deployed API. `api_url` has no trailing slash, and `pid` is that of the cloud's process."""

    connection: Connection
    api_url: str
    pid: int

    def token(self) -> str:
        """Return a new token for a machine user who may detect objects and predict."""
        return fetch_token(self.connection, MACHINE)


@contextmanager
def deployed_cloud(folder: Path) -> Iterator[DeployedApi]:
    """Start a separate cloud in `folder`, on a free port; stop it when the context ends."""
    with fresh_cloud(folder / "cloud") as running:
        deploy_application(running.endpoint, only=STACKS)
        connection = Connection.embedded(running.endpoint)
        Deployment(lambda: connection, SILENT).models.import_pretrained()
        add_machine(connect_sign_in(connection), MACHINE, ("detect", "predict"))
        outputs = read_outputs(connection)
        lift_limits(connection, outputs["ApiId"], *ROUTES)
        yield DeployedApi(connection, outputs["ApiUrl"], running.pid)


def lift_limits(connection: Connection, api_id: str, *routes: str) -> None:
    """Raise the gateway's rate limits, so that it does not answer 429 during a measurement."""
    gateway = connection.client("apigatewayv2")
    current = gateway.get_stage(ApiId=api_id, StageName=STAGE)["RouteSettings"]
    open_ = {"ThrottlingBurstLimit": MANY, "ThrottlingRateLimit": float(MANY)}
    settings = {**current, **{route: {**current.get(route, {}), **open_} for route in routes}}
    gateway.update_stage(ApiId=api_id, StageName=STAGE, RouteSettings=settings)
