"""Which model a new task from tables gets, by each entrance, and the way from trees to a network."""

import re
import shlex
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import edgetrain
from edgetrain.clients.shared.rules import allows_sums
from edgetrain.common.reporter import Notes
from edgetrain.contracts import SitePolicy
from edgetrain.contracts.sites.policy import TaskPolicy
from edgetrain.datasets.from_options import open_named_data
from edgetrain.datasets.kinds import TaskRequest
from edgetrain.datasets.tables.propose import propose_task
from edgetrain.errors import InvalidRunInput, UsageError
from edgetrain.runs.inputs import compose
from edgetrain.sdk.deployment import Deployment
from edgetrain.server.validation.combinations import find_network_reason
from edgetrain.server.validation.conflicts import CONFLICTS
from edgetrain.server.validation.features import LEARNER, TREES
from edgetrain.tasks.base import columns_of
from edgetrain.tasks.registry import get_task
from tests.helpers.fakes.folder_deployment import FolderDeployment
from tests.helpers.fakes.workers import without_workers
from tests.helpers.matrix.commands import Refused, run_command
from tests.helpers.pumps import make_pumps

__all__ = ["without_workers"]  # a fixture

ROWS = make_pumps(400, seed=0).assign(state=lambda rows: np.where(rows.heat > 0, "fails", "works"))
DATA = {"data": "pumps.csv", "label_column": "state", "clients": 2}
QUICKLY = {"rounds": 2, "processes": 1, "baselines": False}
FILES = ("--csv", "pumps.csv", "--label-column", "state", "--clients", 2)
SIMULATE = ("simulate", *FILES, "--rounds", 2, "--no-baselines")
BOUNDS = ("--label-column", "state", "--classes", "fails,works", "--bounds", "heat=-3:3")


@pytest.fixture(autouse=True)
def _beside_a_table(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    ROWS.to_csv("pumps.csv", index=False)


def read_model(task="pumps"):
    """Return the model in a task's file, which is not executed."""
    source = Path(f"{task}.py").read_text()
    assert ("learner = Trees(" in source) != ("def model():" in source)
    return "trees" if "learner = Trees(" in source else "network"


def find_choice(output):
    """Return the only sentence that names the chosen model."""
    (sentence,) = re.findall(r"The model is (.*?)\.(?: |$)", " ".join(output.split()))
    return sentence


@pytest.mark.parametrize(
    ("options", "named"),
    [
        ({"epsilon": 3}, "--epsilon"),
        ({"example_epsilon": 3}, "--example-epsilon"),
        ({"strategy": "fedavg"}, "--strategy"),
        ({"server_learning_rate": 0.5}, "--server-learning-rate"),
        ({"epochs": 2}, "--epochs"),
        ({"learning_rate": 0.1}, "--learning-rate"),
        ({"local_layers": "dense"}, "--local-layers"),
        ({"update_format": "int8"}, "--update-format"),
        ({"max_update_norm": 1}, "max.update.norm"),
        ({"initial_seed": 0}, "initial.seed"),
    ],
)
def test_an_option_that_trees_refuse_is_a_reason_for_a_network(options, named):
    assert re.search(named, find_network_reason(compose("pumps", options).parsed))


@pytest.mark.parametrize(
    "options",
    [{}, {"rounds": 5, "seed": 3, "clients_per_round": 2}, {"patience": 3}, {"personal": True}, {"keep": "best"}],
)
def test_other_options_are_not(options):
    assert find_network_reason(compose("pumps", options).parsed) is None


def test_every_conflict_of_trees_names_its_field():
    """The choice would overlook any other."""
    others = [one.second for one in CONFLICTS if one.first in (LEARNER, TREES)]
    assert others
    assert all(feature.field for feature in others)
    assert not [one for one in CONFLICTS if one.second in (LEARNER, TREES)]


@pytest.mark.parametrize("data", [DATA, DATA | {"data": ROWS}, {"data": (ROWS[["heat", "shake"]].values, ROWS.state)}])
def test_a_simulation_in_python_gets_trees(data):
    said = []
    result = edgetrain.simulate("pumps", **data, **QUICKLY, say=said.append)
    assert (read_model(), find_choice(" ".join(said))) == ("trees", 'boosted trees (use model="network" to change it)')
    with pytest.raises(UsageError, match="--task pumps_network --model network"):
        result.keras_model()


def test_the_command_gets_trees_and_a_later_one_keeps_them():
    assert find_choice(run_command(*SIMULATE, "--task", "pumps").stderr).startswith("boosted trees")
    source = Path("pumps.py").read_text()
    for options in (("--epochs", 2), ("--model", "network")):
        with pytest.raises(Refused, match="`--task pumps_network --model network`"):
            run_command(*SIMULATE, "--task", "pumps", *options)
    assert (read_model(), Path("pumps.py").read_text()) == ("trees", source)


def test_named_trees_refuse_an_option_of_networks_by_name():
    with pytest.raises(InvalidRunInput, match=r"client\.epochs \(--epochs\) does not apply to the learner trees"):
        edgetrain.simulate("pumps", model="trees", epochs=2, **DATA, **QUICKLY, progress=False)
    assert not Path("pumps.py").exists()


def test_another_name_is_refused():
    with pytest.raises(Refused, match="--model is 'forest': expected trees, regression or network"):
        run_command(*SIMULATE, "--task", "pumps", "--model", "forest")


@pytest.mark.tensorflow
@pytest.mark.parametrize(
    ("options", "why"), [(("--epochs", 2), "because trees cannot use --epochs"), (("--model", "network"), "as --model")]
)
def test_a_simulation_gets_a_network_and_a_later_one_keeps_it(options, why):
    assert why in find_choice(run_command(*SIMULATE, "--task", "pumps", *options).stderr)
    result = edgetrain.simulate("pumps", **DATA, **QUICKLY, progress=False)
    assert result.keras_model().input_shape == (None, 2)


@pytest.mark.tensorflow
def test_arrays_get_a_network_that_takes_them_again():
    x = ROWS[["heat", "shake"]].to_numpy()
    for _ in range(2):
        result = edgetrain.simulate("pumps", data=(x, ROWS.state), clients=2, epochs=5, **QUICKLY, progress=False)
        assert np.mean(np.array(result.predict(x).classes) == ROWS.state) > 0.85
    assert read_model() == "network"


@pytest.mark.tensorflow
def test_the_advised_network_has_the_edited_columns_and_the_test_rows_of_the_trees():
    trees = edgetrain.simulate("pumps", **DATA, **QUICKLY, ignore_column="shake", folder="trees", progress=False)
    with pytest.raises(Refused) as refused:
        run_command("train", "--local", "--task", "pumps", *FILES)
    advised = shlex.split(re.findall("`(.+?)`", str(refused.value))[-1])
    run_command(*SIMULATE, *advised, "--out", "network")
    assert read_model("pumps_network") == "network"
    network = get_task("pumps_network")
    assert columns_of(network).columns == columns_of(get_task("pumps")).columns
    assert ([*columns_of(network).names], network.labels) == (["heat"], trees.predict(ROWS).labels)
    (first,), (second,) = (Path(folder).glob("data/**/test.safetensors") for folder in ("trees", "network"))
    assert first.read_bytes() == second.read_bytes()


@pytest.mark.tensorflow
def test_central_training_gets_a_network(monkeypatch):
    from training_jobs import local, train

    monkeypatch.setattr(local, "_run_job_process", lambda folders, _: train.run(folders))
    command = ("train", "--local", "--task", "pumps", *FILES, "--epochs", 1, "--out", "job")
    with pytest.raises(Refused, match="central training does not run"):
        run_command(*command, "--model", "trees")
    assert find_choice(run_command(*command).stderr) == "a network, because central training does not grow trees"


@pytest.mark.parametrize(
    ("options", "model"),
    [
        (("--sample", "pumps.csv"), "trees"),
        (("--sample", "pumps.csv", "--model", "network"), "network"),
        (("--sample", "pumps.csv", "--public"), "network"),
        (("--sample", "pumps.csv", "--public", "--model", "trees"), "trees"),
        (("--sample", "pumps.csv", *BOUNDS[:2], "--text-column", "shake", "--model", "network"), "network"),
        (BOUNDS, "network"),
        ((*BOUNDS, "--model", "network"), "network"),
        ((*BOUNDS, "--model", "trees"), "trees"),
    ],
)
def test_a_task_for_owners(options, model):
    said = find_choice(run_command("tasks", "new", "pumps", *options).stderr)
    assert (read_model(), model in said.partition(",")[0].partition("(")[0]) == (model, True)


@pytest.mark.parametrize(
    ("classes", "options", "model"), [(100, (), "trees"), (101, (), "network"), (101, ("--model", "trees"), "trees")]
)
def test_very_many_classes_get_a_network(classes, options, model):
    rows = pd.DataFrame({"shake": np.random.default_rng(0).normal(size=20 * classes)})
    rows.assign(state=[f"c{row % classes}" for row in rows.index]).to_csv("many.csv", index=False)
    run_command("tasks", "new", "pumps", "--sample", "many.csv", *options)
    assert read_model() == model
    request = TaskRequest(
        file=Path("all.py"),
        folder=open_named_data(data := edgetrain.DataOptions(csv="many.csv", clients=2)),
        options=data,
        model=options[-1] if options else None,
        say=print,
    )
    Path("all.py").write_text(propose_task(request).source)
    assert read_model("all") == model


@pytest.mark.parametrize(("named", "model"), [(None, "network"), ("network", "network"), ("trees", "trees")])
def test_a_public_task_for_sites(named, model):
    sites = Deployment(lambda: None, Notes(lambda _: None)).sites
    sites.write_public_task("pumps", label_column="state", classes=["a", "b"], bounds={"heat": (-3, 3)}, model=named)
    assert read_model() == model


@pytest.mark.parametrize(
    ("shares", "budget", "is_allowed"),
    [
        (("statistics", "sums"), {}, True),
        (("statistics",), {}, False),
        (("statistics", "sums"), {"max_example_epsilon": 3}, False),
        (("statistics", "sums"), {"max_epsilon": 3}, False),
    ],
)
def test_a_site_offers_sums_only_if_it_would_send_them(shares, budget, is_allowed):
    assert allows_sums(SitePolicy.model_construct(**budget), TaskPolicy(shares=shares)) == is_allowed


@pytest.fixture
def deployment(tmp_path):
    found = Deployment(lambda: None, Notes(lambda _: None))
    found._session.federation = FolderDeployment(tmp_path / "cloud").session.federation
    return found


def test_an_import_gets_trees(deployment):
    deployment.import_data("pumps", **DATA)
    assert read_model() == "trees"


@pytest.mark.tensorflow
def test_a_deployed_network_stays_one_if_its_file_is_generated_again(deployment):
    for named, model in (("network", "network"), (None, "network"), ("trees", "trees"), (None, "trees")):
        deployment.import_data("pumps", **DATA, model=named)
        assert read_model() == model
        Path("pumps.py").unlink()
