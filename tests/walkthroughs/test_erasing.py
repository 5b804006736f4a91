"""`-c keep_updates_days=1` and `edgetrain data erase`, with the deployed roles and the versioned bucket."""

import json
from pathlib import Path

from edgetrain import keys
from edgetrain.deployment import embedded, process
from edgetrain.deployment.packaging.layers import build_layers
from edgetrain.deployment.targets import make_target
from edgetrain.operating.erasure.erase import erase_client
from edgetrain.server.rounds.verification.verify_run import verify_run
from edgetrain.server.state.deletions import content_of
from stacks.project import PROJECT
from tests.helpers.templates.app import start_app
from tests.helpers.walkthroughs.deployer import Deployer

TWO_DAYS_LATER = """
import functools, time
from edgetrain.server.rounds import expire_updates as step

step.expire_updates = functools.partial(step.expire_updates, clock=lambda: time.time() + 2 * 86_400)
"""


def test_a_client_is_erased_and_the_other_updates_expire(tmp_path: Path) -> None:
    build_layers(make_target("host"), PROJECT)  # this may use the network, and the synthesis must not
    synth = start_app(tmp_path / "assembly", target="host", keep_updates_days="1")
    running = process.start(tmp_path / "cloud", port=0)
    try:
        assert synth.communicate() == ("", "")
        embedded.deploy(running.endpoint, tmp_path / "assembly", print, only=["EdgetrainFederated"])
        player = Deployer(running, tmp_path).player()
        federation = player.federation
        connection = player.cloud.connection
        first, *others = (member.client for member in player.data(clients=3, seed=0).clients)
        given = {"run_id": "old", "rounds": 3, "clients_per_round": 2, "cohorts": [[first, others[0]], others, others]}
        assert player.play(**given).status == "SUCCEEDED"

        def deleted() -> list[str | None]:
            verdict = verify_run(federation.runs, federation.models, "old")
            assert verdict.findings == ()
            return [one.deleted for one in verdict.rounds]

        update = keys.update("old", 1, first)
        connection.client("s3").delete_object(Bucket=federation.outputs.runs_bucket, Key=update)
        assert len(list(federation.runs.versions(update))) == 2, "a delete marker, and a noncurrent version"
        assert erase_client(federation, "digits", first).rounds == {"old": (1,)}
        assert (list(federation.runs.versions(update)), deleted()) == ([], [*[f"client {first} was erased"] * 2, None])
        assert player.play(run_id="new", rounds=1).status == "SUCCEEDED"
        assert player.cohort("new") == others

        events = connection.client("events")
        (rule,) = (one for one in events.list_rules()["Rules"] if one["ScheduleExpression"] == "rate(1 hour)")
        (target,) = events.list_targets_by_rule(Rule=rule["Name"])["Targets"]
        assert player.invoke("ExpiryExpireUpdates", json.loads(target["Input"])) == {"rounds": 0}
        handler = (PROJECT / "lambdas" / "federated" / "expire_updates" / "handler.py").read_text()
        player.cloud.put_code("ExpiryExpireUpdates", {"handler.py": TWO_DAYS_LATER + handler})
        assert player.invoke("ExpiryExpireUpdates", json.loads(target["Input"])) == {"rounds": 2}
        assert content_of(federation.runs, "old") == content_of(federation.runs, "new") == {}
        assert deleted() == [*[f"client {first} was erased"] * 2, "the updates expired"]
    finally:
        process.stop(running.data_dir)
