"""The runbook's backup and restore, and then `edgetrain prune`."""

import time
from dataclasses import replace
from pathlib import Path
from urllib.parse import urlsplit

import pytest

import edgetrain
from edgetrain import keys
from edgetrain.cloud.publisher import connect_publisher
from edgetrain.cloud.registry import find_model
from edgetrain.deployment import embedded, process
from edgetrain.deployment.packaging.layers import build_layers
from edgetrain.deployment.restored_copies import warn_if_restored
from edgetrain.deployment.targets import make_target
from edgetrain.errors import DeviceRefused, ModelNotFound, RunNotFound
from edgetrain.server.state.central.promotions import Promotions
from edgetrain.server.state.current_task import read_index
from stacks.project import PROJECT
from tests.helpers.cloud.devices import enrolled_device
from tests.helpers.cloud.shell import Shell
from tests.helpers.templates.app import start_app
from tests.helpers.walkthroughs.deployer import Deployer
from tests.helpers.walkthroughs.page_reader import Reader


def test_a_backup_is_restored_at_another_path_and_pruned(tmp_path: Path) -> None:
    build_layers(make_target("host"), PROJECT)  # this may use the network, and the synthesis must not
    synth = start_app(tmp_path / "assembly", target="host", endpoints="no")
    original = tmp_path / "work" / ".edgetrain"
    recovered = tmp_path / "work" / "recovered"
    reader = Reader.of("../runbook.md", tmp_path, original)
    shell = Shell(recovered)
    running = process.start(original, port=0)
    port = urlsplit(running.endpoint).port

    def follow(section: str, options: str = "") -> str:
        return "".join(
            replace(reader, section=section).follow(instead={"--detach": f"--detach --no-deploy {options}"}).values()
        )

    try:
        assert (synth.communicate(), warn_if_restored(original, pytest.fail)) == (("", ""), None)
        embedded.deploy(running.endpoint, tmp_path / "assembly", print, only=["EdgetrainEdge"])
        player = Deployer(running, tmp_path).player()
        deployment = edgetrain.connect(data_dir=original)
        federation = player.federation
        connection = player.cloud.connection
        for number in range(1, 6):
            assert player.play(run_id=f"r{number}", rounds=1, clients_per_round=1).status == "SUCCEEDED"
        player.data(clients=3, seed=2)
        gate, porch = (enrolled_device(player.cloud, name, tmp_path / name) for name in ("gate", "porch"))
        deployment.sites.invite("north", task="digits", server=True)
        deployment.users.invite("ada")
        publisher, fleet = connect_publisher(connection)
        key = publisher.public_key()

        assert "is a copy" not in follow("Back up the embedded cloud", f"--port {port}")
        deployment.devices.revoke("gate")
        assert "is a copy" in follow("Restore the embedded cloud")
        original.rename(tmp_path / "lost")
        reader.environment["EDGETRAIN_DATA_DIR"] = str(recovered)
        assert "runs that a restore has lost: epsilon 3" in follow("After a restore")
        process.stop(recovered)
        process.start(recovered, port=port)
        assert warn_if_restored(recovered, pytest.fail) is not None
        (recovered / "restored").unlink()
        assert warn_if_restored(recovered, pytest.fail) is None

        promotions = Promotions(connection.client("s3"), federation.outputs.models_bucket, lambda _: None)
        for rolled_out, live in ((3, 1), (4, 5)):
            deployment.models.rollout("digits", rolled_out)
            promotions.point(find_model(federation, "digits", live), federation.models, promotions.standing("digits"))
        assert publisher.public_key() == key
        assert porch.model("digits", "").etag
        with pytest.raises(DeviceRefused):
            gate.model("digits", "")
        assert not fleet.codes.has_unused("north", time.time(), is_site=True)
        assert '"ada"' not in deployment.users.list().model_dump_json()
        assert not [one for one in federation.data.versions("") if "client-000" in one.key]
        assert deployment.verify("r2").findings == ()

        def measure() -> dict[tuple[str, str], int]:
            stores = (federation.data, federation.runs, federation.models)
            return {(one.key, one.version_id): one.size for store in stores for one in store.versions("")}

        federation.models.put(weights := keys.model_file("digits", 2, keys.WEIGHTS_FILE), b"replaced")
        assert len([*federation.models.versions(weights)]) == 2
        before = measure()
        privacy = deployment.privacy.show("digits")
        assert "expected --yes" in reader.run("! edgetrain prune --keep 0 < /dev/null")
        assert measure() == before
        done = shell.json("prune", "--keep", "0", "--yes")
        assert {one["id"]: one["why"] for one in done["kept"] if one["kind"] != "run"} == {
            "1": "live before the last promotion",
            "3": "the roll-out's fallback",
            "4": "rolled out",
            "5": "live",
            read_index(federation.data, "digits").dataset_id: "current",
        }
        assert [one["kind"] for one in done["deleted"]] == ["dataset", "run", "version"]
        assert done["bytes"] == sum(before[name] for name in before.keys() - measure().keys())
        assert (deployment.privacy.show("digits"), [*federation.models.versions(weights)]) == (privacy, [])
        assert [one.version for one in deployment.models.list("digits") if one.deleted_at] == [2]
        assert [one.run_id for one in deployment.runs() if one.deleted_at] == ["r2"]
        for use in (lambda: deployment.verify("r2"), lambda: deployment.models.rollout("digits", 2)):
            with pytest.raises((RunNotFound, ModelNotFound), match="was deleted"):
                use()
        assert player.play(run_id="refused", base_version=2).error == "ModelNotFound"
        assert player.play(run_id="next", rounds=1, base_version=5).status == "SUCCEEDED"
    finally:
        for folder in (original, recovered):
            process.stop(folder)
