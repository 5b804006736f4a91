"""Use the CDK's unmodified command line with the embedded cloud, configured only by the output of `edgetrain env`."""

from pathlib import Path

import pytest

from edgetrain.cloud.outputs import Outputs
from edgetrain.cloud.removal import APPLICATION
from edgetrain.deployment import embedded, process
from localcloud.ecr import REPOSITORY, REPOSITORY_URI
from localcloud.place import ACCOUNT, REGION
from localcloud.tests.helpers.empty_cloud import make_client
from localcloud.tests.helpers.waiting import eventually
from tests.helpers.cloud.player import Player
from tests.helpers.project import ROOT
from tests.helpers.walkthroughs.deployer import CDK, Deployer


@pytest.mark.skipif(not CDK.exists(), reason="the CDK's command line is not installed (make install)")
def test_bootstrap_deploy_change_destroy_and_deploy_again(tmp_path: Path) -> None:
    """No Docker is needed: ECR reports that the endpoint's image exists, so the command line does not build it."""
    assembly = embedded.assembly(ROOT / "build" / "assembly", print)
    running = process.start(tmp_path / "cloud", port=0)
    deployer = Deployer(running, tmp_path / "checkout")
    try:
        deployer.check_out()
        embedded.deploy(running.endpoint, assembly, print)
        _bootstrapped(deployer, assembly)
        _deployed_over(deployer, assembly)
        _changed(deployer)
        _destroyed_and_deployed_again(deployer)
        assert not Path(f"{deployer.docker}-was-asked").exists()
    finally:
        process.stop(running.data_dir)


def _bootstrapped(deployer: Deployer, assembly: Path) -> None:
    """Bootstrap, although `edgetrain up` has already created a part of the stack."""
    assert deployer.doctor()["bootstrap"].level == "fail"
    deployer.cdk("bootstrap", f"aws://{ACCOUNT}/{REGION}", "--app", str(assembly))
    found = deployer.doctor()
    assert {found[what].level for what in ("region", "credentials", "bootstrap", "lambda concurrency")} == {"ok"}
    assert found["stacks"].found == f"{len(APPLICATION)} of {len(APPLICATION)} deployed"


def _deployed_over(deployer: Deployer, assembly: Path) -> None:
    """The command line deploys the same stacks as `edgetrain up`."""
    result = deployer.cdk("deploy", "--all", "--require-approval", "never", "--app", str(assembly), "--verbose")
    images = make_client(deployer.running.endpoint, "ecr").describe_images(repositoryName=REPOSITORY)["imageDetails"]
    assert len(images) == 2, "one serves, one trains"
    for image in images:
        assert f"Found {REPOSITORY_URI}:{image['imageTags'][0]}" in result
    assert "Number of stacks with differences: 0" in deployer.cdk("diff", "--app", str(assembly))
    assert _play(deployer.player(), "as-it-was") == "SUCCEEDED"
    assert not deployer.logged()


def _changed(deployer: Deployer) -> None:
    """Deploy a changed Lambda function over the running application. Nothing else changes.

    `cdk diff` synthesises in the checkout, to cdk.out, using only the output of `edgetrain env`.
    """
    before = deployer.player()
    deployer.change()
    result = deployer.cdk("diff")
    changed = [line.split() for line in result.splitlines() if line.startswith(("[~]", "[+]", "[-]"))]
    expected = ["[~]", "AWS::Lambda::Function", "EdgetrainFederated/Default/StartRunFunction/Function"]
    assert [words[:3] for words in changed] == [expected], result
    deployer.cdk("deploy", "--all", "--require-approval", "never", "--app", "cdk.out")
    after = deployer.player()
    assert after.federation.outputs == before.federation.outputs
    assert _play(after, "changed") == "SUCCEEDED"
    # As on AWS, log lines arrive a moment after the invocation.
    eventually(deployer.logged, "the changed function's log line")
    assert before.document("as-it-was").status == "SUCCEEDED"


def _destroyed_and_deployed_again(deployer: Deployer) -> None:
    """Data of users survives the deletion of the stacks, and does not prevent a new deployment."""
    player = deployer.player()
    outputs = player.federation.outputs
    objects = _objects(deployer, player.federation.outputs)
    deployer.cdk("destroy", "--all", "--force", "--app", "cdk.out")
    assert make_client(deployer.running.endpoint, "lambda").list_functions()["Functions"] == []
    assert any(key.startswith("runs/changed/") for key in objects["runs_bucket"])
    assert _objects(deployer, outputs) == objects
    assert player.federation.state_table.run("changed").status == "SUCCEEDED"
    deployer.cdk("deploy", "--all", "--require-approval", "never", "--app", "cdk.out")
    again = deployer.player()
    for kept in ("data_bucket", "runs_bucket", "models_bucket", "ledger_table"):
        assert getattr(again.federation.outputs, kept) != getattr(outputs, kept)
    assert _play(again, "again") == "SUCCEEDED"
    assert _objects(deployer, outputs) == objects


def _play(player: Player, run_id: str) -> str:
    ended = player.play(run_id=run_id, rounds=1, clients_per_round=3)
    return ended.status


def _objects(deployer: Deployer, outputs: Outputs) -> dict[str, set[str]]:
    """Return the keys in each bucket."""
    pages = deployer.connection.client("s3").get_paginator("list_objects_v2")
    return {
        name: {
            entry["Key"] for page in pages.paginate(Bucket=getattr(outputs, name)) for entry in page.get("Contents", [])
        }
        for name in ("data_bucket", "runs_bucket", "models_bucket")
    }
