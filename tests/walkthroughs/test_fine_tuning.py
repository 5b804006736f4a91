"""Execute the tutorial's own blocks, in order, in an empty folder and an environment in which packages can be installed."""

import re
import site
import venv
from pathlib import Path

import pytest

from tests.helpers.walkthroughs.page_reader import Reader

SECTION = "Train a layer behind a frozen network"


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


def test_a_reader_fine_tunes_pretrained_models(python: str, tmp_path: Path) -> None:
    reader = Reader.of("fine_tuning.md", tmp_path, tmp_path / "no-cloud", python, section=SECTION)
    printed = reader.follow()
    shown = reader.text
    (result,) = [text for command, text in printed.items() if command == "edgetrain tasks show surfaces.py"]
    for line in ("5,130 parameters (20.5 kB)", "11,186,112 parameters of frozen layers"):
        assert line in result
        assert line in shown
    surfaces, greek = [accuracies(text) for command, text in printed.items() if "simulate" in command]
    assert (len(surfaces), len(greek)) == (5, 3)
    assert surfaces[-1] >= 90, surfaces
    assert greek[-1] >= 90, greek
