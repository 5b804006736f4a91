"""Runs with `personal`: functions' clients and sites get their own models, and pruning and erasure respect them."""

from pathlib import Path

import numpy as np
import pytest
from safetensors.numpy import load_file

import edgetrain
from edgetrain.common.reporter import SILENT
from edgetrain.errors import DataNotFound, InvalidRunInput
from edgetrain.sdk.deployment import Deployment
from tests.helpers.personal import LEVELS, make_prices, measure_error
from tests.helpers.sites.serving import join_sites, while_serving

NEW = make_prices("west", seed=1)
GIVEN = {"rounds": 6, "seed": 7, "personal": True}


def write_tables(prefix: str) -> edgetrain.DataOptions:
    Path("data").mkdir()
    for client in LEVELS:
        make_prices(client).to_csv(f"data/{prefix}{client}.csv", index=False)
    return edgetrain.DataOptions(csv="data", test_share=0.2)


def test_a_download_has_the_simulations_model_until_its_client_is_erased(api, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    data = write_tables("")
    simulated = edgetrain.simulate("rents", model="trees", data=data, processes=1, progress=False, **GIVEN)
    wanted = simulated.for_client("west").predict(NEW).values
    assert measure_error(wanted, NEW) < measure_error(simulated.predict(NEW).values, NEW)
    operator = Deployment(lambda: api.cloud.connection, SILENT)

    def download(client: str) -> np.ndarray:
        return edgetrain.predict(operator.models.download("rents", version=1, client=client).folder, NEW).values

    operator.import_data("rents.py", data=data, seed=GIVEN["seed"])
    result = operator.federate("rents", **GIVEN).wait()
    assert result.run.model.sha256 == simulated.run.model.sha256
    assert np.array_equal(result.for_client("west").predict(NEW).values, wanted)
    assert np.array_equal(download("west"), wanted)
    assert np.array_equal(download(" west "), wanted)  # a name becomes an id as in an import
    assert "--client NAME" in result.report

    operator.erase("rents", "south")
    with pytest.raises(DataNotFound, match="'south' was erased"):
        download("south")

    operator.import_data("rents.py", data={"east": make_prices("north", seed=2)}, test=NEW)
    with pytest.raises(InvalidRunInput, match="no client has any"):
        operator.plan("rents", **GIVEN)
    pruned = operator.prune("rents", keep=0, confirm=True)
    assert "the personal models of version 1 need it" in pruned.model_dump_json()
    assert np.array_equal(download("west"), wanted)


def test_a_site_keeps_its_personal_model_and_compares_it(api, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    operator = Deployment(lambda: api.cloud.connection, SILENT)
    data = write_tables("fees-")
    edgetrain.simulate("fees", model="trees", data=data, rounds=6, baselines=False, processes=1, progress=False)
    operator.import_data("fees.py", data=data)
    sites = join_sites(operator, api.cloud.data_dir, "fees", [])
    for site in sites:
        site.approve(operator.sites.program("fees.py"))
    names = [site.policy.name for site in sites]
    result = while_serving(sites, operator.federate("fees.py", sites=names, **GIVEN).wait)

    log = sites[-1].log()
    found = log.comparison
    assert found.personal["mean_absolute_error"] < found.together["mean_absolute_error"]
    assert any(note.startswith("This site has a personal model") for entry in log.entries for note in entry.notes)
    own = load_file(sites[-1].model(result.run.run_id))
    assert own.keys() == result.weights.keys()
    assert not all(np.array_equal(own[name], result.weights[name]) for name in own)
    whole = edgetrain.predict(sites[-1].model(result.run.run_id, save="own"), NEW).values
    shared = operator.models.download("fees", version=result.run.model.version).folder
    folder = sites[-1].model(result.run.run_id, save="with-shared", shared=shared)
    assert np.array_equal(edgetrain.predict(folder, NEW).values, whole)
    assert not np.array_equal(result.predict(NEW).values, whole)
    fetched = sites[-1].model(save="fetched", personal=False)
    assert np.array_equal(edgetrain.predict(fetched, NEW).values, edgetrain.predict(shared, NEW).values)
    assert not any(one.personal_metrics for one in result.run.rounds)
    assert f"edgetrain site model {result.run.run_id}" in result.report
