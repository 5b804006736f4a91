"""The complete cycle with real programs: train, serve, update a device, correct detections, train again,
with a better result on the device.
"""

import json
import subprocess
import sys

import pytest

from tests.helpers.project import ROOT

#: A small number of scenes and epochs, after which a detector finds something. `make demo-central` uses more.
SMALL = ("--scenes", "700", "--epochs", "4", "--batch-size", "8")
#: Timeout in seconds, far above the usual duration.
PATIENCE_SECONDS = 1_500


@pytest.mark.timeout(PATIENCE_SECONDS + 60)
def test_a_device_sees_more_after_its_images_were_corrected(tmp_path):
    command = [sys.executable, "-m", "edgetrain.cli", "demo", "central", "--out", str(tmp_path), *SMALL, "--json"]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=PATIENCE_SECONDS)
    assert done.returncode == 0, done.stderr
    output = json.loads(done.stdout)
    # After so few epochs, the first version is poor. The gate holds it back, and the demo promotes it.
    assert (output["first"]["status"], output["second"]["status"]) == ("REJECTED", "PROMOTED")
    assert "it is a poor model" in output["first"]["why"]
    assert "version 1 is promoted by hand, and is live" in done.stderr
    assert output["second"]["live_version"] == output["first"]["version"]
    assert output["second"]["version"] == output["first"]["version"] + 1
    assert output["second"]["input"]["base_version"] == output["first"]["version"]
    assert output["second"]["dataset_id"] != output["first"]["dataset_id"]
    assert output["corrected"] > 30
    assert output["after"] > output["before"] + 0.02
    assert (tmp_path / "before-and-after.png").stat().st_size > 10_000
