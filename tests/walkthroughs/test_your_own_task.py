"""Execute the tutorial's own blocks, in order, in an empty folder, with the session's cloud."""

import json

import pytest

from edgetrain.runs.records import read_run
from tests.helpers.cloud.session import Cloud
from tests.helpers.walkthroughs.page_reader import Reader

#: The session's cloud is already running, and continues for other tests.
LEFT_OUT = ("edgetrain up ", "edgetrain down ")


@pytest.fixture(scope="module")
def reader(cloud: Cloud, tmp_path_factory: pytest.TempPathFactory) -> Reader:
    return Reader.of("your_own_task.md", tmp_path_factory.mktemp("tutorial"), cloud.data_dir)


def test_a_reader_gets_from_readings_to_a_federated_model(reader: Reader, cloud: Cloud) -> None:
    printed = reader.follow(left_out=LEFT_OUT)
    assert [command.split()[1:3] for command in printed if command.startswith("edgetrain")] == [
        ["tasks", "new"],
        ["tasks", "show"],
        ["data", "import"],
        ["federate", "--task"],
        ["models", "list"],
        ["models", "download"],
    ]
    assert len(list((reader.folder / "windows").glob("*.npz"))) == 20
    (result,) = [text for command, text in printed.items() if command.startswith("edgetrain data import")]
    assert result.splitlines()[0] in reader.page.read_text(), "what is printed is what is shown"
    run = read_run(cloud.federation, "activity-1")
    assert (run.status, run.input.task) == ("SUCCEEDED", "activity")
    first = run.rounds[0].metrics
    last = run.rounds[-1].metrics
    assert last["accuracy"] >= 0.9, (first, last)
    manifest = json.loads((reader.folder / "model" / "manifest.json").read_text())
    assert (manifest["task"], manifest["version"]) == ("activity", run.model.version)
