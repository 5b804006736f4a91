"""Execute the tutorial's own blocks, in order, in an empty folder with a separate cloud, which is killed on the way."""

import json
import re
from collections.abc import Iterator

import pytest

from edgetrain.deployment import process
from tests.helpers.walkthroughs.page_reader import Reader


@pytest.fixture
def reader(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Reader]:
    folder = tmp_path_factory.mktemp("first")
    try:
        yield Reader.of("first_federation.md", folder, folder / "cloud")
    finally:
        process.stop(folder / "cloud")


def test_a_reader_trains_kills_verifies_and_uses_a_model(reader: Reader) -> None:
    fewer = {"--rounds 8 --run-id momentum": "--rounds 2 --run-id momentum"}
    printed = reader.follow(instead={"edgetrain up ": "edgetrain up --port 0 ", **fewer})

    def output_of(start: str) -> str:
        (text,) = [text for command, text in printed.items() if command.startswith(start)]
        return text

    shown = reader.page.read_text()
    assert output_of("edgetrain data import").splitlines()[0] in shown, "what is printed is what is shown"
    assert "updates/client-001.safetensors" in output_of("(eval")
    # The cloud was killed during the run, which continued after the restart (the output is that of the last `up`).
    assert "(1 continues)" in output_of("edgetrain up")
    assert "run survivor is stopped" in output_of('until edgetrain runs show survivor | grep "^ *$(cat')
    undisturbed, survivor = output_of("for run in").split()
    assert undisturbed == survivor
    verified = re.search(r"^verified: (\d+) rounds, head ", output_of("edgetrain verify"), re.MULTILINE)
    assert verified
    assert int(verified[1]) >= int((reader.folder / "rounds").read_text()) >= 3
    for name, runs in {"report.html": ["first"], "compared.html": ["first", "momentum"]}.items():
        page = (reader.folder / name).read_text()
        assert all(run in page for run in runs)
    assert output_of("python classify.py").splitlines()[:2] == ["read:    0 1 2 3 4", "written: 0 1 2 3 4"]
    assert json.loads(output_of("curl"))["predictions"][0]["label"] == "1"
    assert "Its data remain in" in output_of("edgetrain down")
