"""A deployment without settings has one endpoint, on which the small detector answers."""

from pathlib import Path

import edgetrain
from edgetrain.cli.demos.photographs import photograph
from edgetrain.cloud.connection import Connection
from edgetrain.deployment import process
from tests.helpers.cloud.copies import copy_deployment


def test_a_program_detects_objects_right_after_up(tmp_path: Path) -> None:
    copy_deployment(tmp_path / "cloud")
    running = process.start(tmp_path / "cloud", port=0)
    try:
        deployment = edgetrain.up(running.data_dir, progress=False)
        assert deployment.detect(photograph("chelsea"))[0].label == "Cat"
        assert len(Connection.embedded(running.endpoint).client("sagemaker").list_endpoints()["Endpoints"]) == 1
    finally:
        process.stop(running.data_dir)
