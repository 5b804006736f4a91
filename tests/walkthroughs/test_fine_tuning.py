"""Execute the tutorial's own blocks, in order, in an empty folder and an environment in which packages
can be installed.
"""

import json
import re
import site
import venv
from pathlib import Path

import pytest

from edgetrain.deployment import process
from tests.helpers.cloud.copies import copy_deployment
from tests.helpers.walkthroughs.page_reader import PATIENCE_SECONDS, Reader

SECTION = "Classify photographs"


@pytest.fixture(scope="module")
def python(tmp_path_factory: pytest.TempPathFactory) -> str:
    """Return a Python with the packages of this one, in which others can be installed."""
    folder = tmp_path_factory.mktemp("environment")
    venv.create(folder, with_pip=True, symlinks=True)
    (packages,) = folder.glob("lib/python*/site-packages")
    (packages / "ours.pth").write_text(
        "".join(f"import site; site.addsitedir({folder!r})\n" for folder in site.getsitepackages())
    )
    return str(folder / "bin" / "python")


def accuracies(printed: str) -> list[float]:
    """Return the accuracy after each round in percent."""
    return [float(number) for number in re.findall(r"^round .* accuracy ([\d.]+) %", printed, re.M)]


@pytest.mark.timeout(3 * PATIENCE_SECONDS)
def test_a_reader_fine_tunes_pretrained_models(python: str, tmp_path: Path) -> None:
    copy_deployment(tmp_path / "cloud")
    reader = Reader.of("fine_tuning.md", tmp_path, tmp_path / "cloud", python, section=SECTION)
    reader.environment["EDGETRAIN_DEVICE_DIR"] = str(tmp_path / "device")
    fewer = {"edgetrain up ": "edgetrain up --port 0 --no-web ", "--promote": "--promote --rounds 5"}
    try:
        printed = reader.follow(instead=fewer, left_out=("edgetrain down ",))
        central = reader.run("edgetrain train --task materials")
    finally:
        process.stop(tmp_path / "cloud")
    shown = reader.text
    generated = printed["edgetrain simulate --task materials --data images --save materials-model"]
    for line in ("because the images have 8 bits and 96 pixels", "backbones.efficientnet(224),"):
        assert line in generated + (reader.folder / "materials.py").read_text()
        assert line in shown
    (of_device,) = (text for command, text in printed.items() if command.startswith("edgetrain device run"))
    assert [json.loads(line)["label"] for line in of_device.splitlines() if line.startswith("{")] == ["grass"] * 4
    assert float(re.findall(r"test_accuracy=([\d.]+)", central)[-1]) > 0.95
    (result,) = [text for command, text in printed.items() if command == "edgetrain tasks show surfaces.py"]
    for line in ("5,130 parameters (20.5 kB)", "11,186,112 parameters of frozen layers"):
        assert line in result
        assert line in shown
    materials, surfaces, greek = [accuracies(text) for command, text in printed.items() if "simulate" in command]
    assert (len(materials), len(surfaces), len(greek)) == (6, 5, 3)
    assert "round 100/100" in generated
    assert materials[-1] >= 97, materials
    assert surfaces[-1] >= 90, surfaces
    assert greek[-1] >= 90, greek
