"""`-c encryption=kms`: deploy and use the application with a customer-managed key."""

from pathlib import Path

from edgetrain import keys
from edgetrain.deployment import embedded, process
from edgetrain.deployment.packaging.layers import build_layers
from edgetrain.deployment.targets import make_target
from stacks.project import PROJECT
from tests.helpers.cloud.roles import Roles
from tests.helpers.templates.app import start_app
from tests.helpers.walkthroughs.deployer import Deployer


def test_a_run_has_the_required_access_to_the_key_and_fails_without_it(tmp_path: Path) -> None:
    build_layers(make_target("host"), PROJECT)  # this may use the network, and the synthesis must not
    synth = start_app(tmp_path / "assembly", target="host", encryption="kms")
    running = process.start(tmp_path / "cloud", port=0)
    try:
        assert synth.communicate() == ("", "")
        embedded.deploy(running.endpoint, tmp_path / "assembly", print, only=["EdgetrainFederated"])
        player = Deployer(running, tmp_path).player()
        given = {"rounds": 1, "clients_per_round": 3}
        assert player.play(run_id="encrypted", **given).status == "SUCCEEDED"
        model = {"Bucket": player.federation.outputs.runs_bucket, "Key": keys.global_model("encrypted", 1)}
        description = player.cloud.connection.client("s3").head_object(**model)
        kms = player.cloud.connection.client("kms")
        known = [kms.describe_key(KeyId=key["KeyId"])["KeyMetadata"] for key in kms.list_keys()["Keys"]]
        # The publisher and the mask keeper have keys of their own.
        (own,) = [key for key in known if key["Description"] == "Edgetrain: data, runs, models, state table and logs"]
        assert (description["ServerSideEncryption"], description["SSEKMSKeyId"]) == ("aws:kms", own["Arn"])
        roles = Roles(player.cloud.connection)
        (selecting,) = [
            statement
            for statement in roles.statements()
            if "SelectClients" in statement.role and set(statement.actions) == {"kms:Decrypt", "kms:GenerateDataKey"}
        ]
        with roles.without(selecting):
            ended = player.play(run_id="without", **given)
        assert (ended.status, "kms:Decrypt" in str(ended.cause)) == ("FAILED", True)
        process.stop(running.data_dir)
        # The key is restored together with the data that it encrypts.
        again = Deployer(process.start(running.data_dir, port=0), tmp_path).player()
        assert again.play(run_id="after-a-restart", **given).status == "SUCCEEDED"
    finally:
        process.stop(running.data_dir)
