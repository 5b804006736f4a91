"""A trainer's `model.onnx` is promoted, served and rolled back, with the grants that the deployment gives."""

import time

import numpy as np
import pytest

from edgetrain import keys
from edgetrain.common.reporter import SILENT
from edgetrain.federated.weights import encode
from edgetrain.models.evaluation.onnx_checks import UNMEASURED
from edgetrain.sdk.deployment import Deployment
from tests.helpers.fakes.api import FakeVersions
from tests.helpers.fakes.trainers import ONNX_EXPORT, TRAINER, X, simulated

#: Functions remember versions, so no other test may use this name.
NAMED = TRAINER + 'name = "served-toy"\n'


@pytest.fixture
def kernels(api, tmp_path):
    """Publish two versions of a trainer that has no `export`, and return the weights of each."""
    weights = simulated(tmp_path, NAMED).weights
    staged = FakeVersions()
    folder = tmp_path / "run/models/models/served-toy/000001"
    kernels = {1: weights["kernel"], 2: -weights["kernel"]}
    files = {name: (folder / name).read_bytes() for name in (keys.SPEC_FILE, keys.TRAINER_FILE)}
    for version, kernel in kernels.items():
        staged.publish("served-toy", version, files | {keys.WEIGHTS_FILE: encode({**weights, "kernel": kernel})})
    models = api.cloud.federation.models
    s3 = api.cloud.connection.client("s3")
    for key in staged.keys(""):
        models.put_once(key, staged.get(key))
    yield kernels
    for key in [*models.keys(keys.models_prefix("served-toy"))]:
        s3.delete_object(Bucket=api.outputs.models_bucket, Key=key)


def test_a_trainers_versions_are_served_once_their_export_is_attached(api, kernels, tmp_path):
    operator = Deployment(lambda: api.cloud.connection, SILENT)
    file = tmp_path / "toy.py"
    admin = {"Authorization": f"Bearer {api.token_of(api.new_client('edgetrain/admin'))}"}

    def ask(method, path, body=None):
        return api.request(method, path, json=body, headers=admin)

    def check_live(version):
        reply = ask("POST", "/predictions?task=served-toy", {"instances": X.tolist()})
        assert reply.headers.get("X-Model-Version") == str(version), reply.text
        expected = 1 / (1 + np.exp(X @ kernels[version] @ [1, -1]))
        found = [one["probabilities"]["yes"] for one in reply.json()["predictions"]]
        np.testing.assert_allclose([found, operator.predict("served-toy", X).values[:, 1]], [expected] * 2, atol=1e-6)

    refused = ask("POST", "/models/served-toy/promotions", {"version": 1})
    assert (refused.status_code, "export(weights, folder) that writes model.onnx" in refused.text) == (409, True)
    file.write_text(NAMED + ONNX_EXPORT)
    for version in kernels:
        assert operator.models.promote(file, version).warning.endswith(UNMEASURED)
        check_live(version)
    np.savez(tmp_path / "exam.npz", x=X, y=(X @ kernels[1]).argmax(1))
    (caveat,) = operator.evaluate(file, version=1, data=tmp_path / "exam.npz").verdict.caveats
    assert "its accuracy is 100.0 %, and the trainer's 50.0 %" in caveat
    versions = ask("GET", "/models/served-toy/versions").json()["versions"]
    assert [one["verdict"]["caveats"] for one in versions] == [[UNMEASURED], [caveat]]
    assert operator.models.show("served-toy", 1).verdict.caveats == (caveat,)

    path = f"/models/served-toy/promotions/{ask('POST', '/models/served-toy/promotions', {'version': 1}).json()['id']}"
    while (promotion := ask("GET", path).json())["status"] == "RUNNING":
        time.sleep(0.2)
    assert (promotion["error"], promotion["warning"]) == (None, caveat)
    check_live(1)

    assert ask("GET", "/predictions/served-toy").json()["shape"] == [3]
    for listed in (
        ask("GET", "/models/served-toy/versions").json()["versions"][0],
        ask("GET", "/models/served-toy/2/download").json(),
    ):
        assert keys.ONNX_FILE in {entry["name"] for entry in listed["files"]}
    rollout = ask("POST", "/models/served-toy/rollout", {"version": 1}).json()
    assert (rollout["state"], rollout["warning"]) == ("ROLLING", caveat)
