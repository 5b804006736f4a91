"""`edgetrain models rollout` and `rollback`: choose the version that devices run."""

from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from edgetrain.cli import console
from edgetrain.cli.cloud import connection, federation
from edgetrain.cli.numbers import percent as whole_percent
from edgetrain.cli.options import Cloud, CloudName, DataDir, Json, TaskArgument
from edgetrain.errors import DataInvalid

if TYPE_CHECKING:
    from edgetrain.sdk.device_documents import RolloutDocument
    from edgetrain.sdk.federation import Federation
    from edgetrain.sdk.rollouts import Rollouts


def rollout(
    task: TaskArgument,
    version: Annotated[int, typer.Argument(metavar="VERSION", min=1, help="The model version.", show_default=False)],
    *,
    percent: Annotated[
        int,
        typer.Option(
            "--percent", parser=whole_percent, metavar="1 TO 100", help="Share of the devices that run it, in per cent."
        ),
    ] = 100,
    cloud: Cloud = CloudName.LOCAL,
    data_dir: DataDir = None,
    as_json: Json = False,
) -> None:
    """Roll a version out to some or all devices. The roll-out halts automatically if the version fails on too many of them."""
    from edgetrain.sdk.models import find_model, verify_model

    deployed = federation(cloud, data_dir, task)
    manifest = find_model(deployed, task, version)
    # Sign only verified files.
    if wrong := [file.key for file in verify_model(deployed, manifest) if not file.intact]:
        raise DataInvalid(f"{', '.join(wrong)}: the stored file does not match the manifest")
    _tell(_rollouts(deployed, cloud, data_dir).roll_out(manifest, percent), as_json=as_json)


def rollback(
    task: TaskArgument, *, cloud: Cloud = CloudName.LOCAL, data_dir: DataDir = None, as_json: Json = False
) -> None:
    """Return all devices to the version before the last roll-out."""
    _tell(_rollouts(federation(cloud, data_dir, task), cloud, data_dir).roll_back(task), as_json=as_json)


def _rollouts(deployed: "Federation", cloud: CloudName, data_dir: Path | None) -> "Rollouts":
    from edgetrain.sdk.publisher import connect_publisher
    from edgetrain.sdk.rollouts import Rollouts

    publisher, devices = connect_publisher(connection(cloud, data_dir))
    return Rollouts(devices, deployed.models, publisher, partial(datetime.now, UTC))


def _tell(done: "RolloutDocument", *, as_json: bool) -> None:
    if as_json:
        console.emit(done)
        return
    others = "no model yet" if done.previous_version is None else f"version {done.previous_version}"
    rest = "" if done.percent == 100 else f"; the other devices run {others}"
    console.result(
        f"{done.task} version {done.version} is rolled out to {done.percent} % of the devices (currently {done.chosen}){rest}"
    )
