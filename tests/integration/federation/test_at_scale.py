"""What only an AWS account can decide: many receipts at once, a round's overhead, and arm64 compared with x86-64.

Figures go into tests/account/README.md by `record_property`; none is asserted.
"""

from collections.abc import Callable
from dataclasses import replace
from statistics import median

import pytest

from edgetrain.aws.architectures import this_architecture
from edgetrain.cloud.federation import connect
from edgetrain.deployment.naming import PREFIX_VARIABLE, prefix_of
from edgetrain.server.history.reading import read_facts
from edgetrain.server.reports.planning import durations
from edgetrain.server.rounds.verification.verify_run import verify_run
from tests.account.page import MEASURED
from tests.account.stacks import arm_prefix
from tests.helpers.cloud.player import Player
from tests.helpers.cloud.target import MAX_CLIENTS, in_an_account

Record = Callable[[str, object], None]
#: A small run that the two architectures have in common.
SMALL = {"rounds": 4, "clients_per_round": 4, "seed": 11}


@pytest.mark.account("Receipts: a round of 50 functions at once")
def test_fifty_clients_at_once_all_count_with_one_training_each(player: Player) -> None:
    player.data(clients=MAX_CLIENTS, seed=2)
    given = {"clients_per_round": MAX_CLIENTS, "max_concurrency": MAX_CLIENTS}
    assert player.play(run_id="fifty", rounds=1, **given).status == "SUCCEEDED"
    (round_,) = player.document("fifty").rounds
    assert (len(round_.updates), round_.refused) == (50, ())
    # An attempt that fails leaves its refusal in the state table, also if the next one succeeds.
    assert player.federation.state_table.refusals("fifty", 1, player.cohort("fifty")) == []


def played(player: Player, run_id: str) -> Player:
    player.data(clients=4, seed=2)
    assert player.play(run_id=run_id, **SMALL).status == "SUCCEEDED"
    return player


@pytest.fixture(scope="module")
def usual(player: Player) -> Player:
    """Return the player after the small run `usual`."""
    return played(player, "usual")


@pytest.mark.account("Time: a round's overhead")
def test_a_rounds_overhead_can_be_measured_from_its_records(usual: Player, record_property: Record) -> None:
    """The overhead is a round's time without the training of a client.

    The first round has cold starts, and the last no successor.
    """
    rounds = read_facts(usual.federation, "usual").rounds
    assert all(round_.client_seconds and round_.sealed_at and round_.evaluated_at for round_ in rounds)
    phases = durations(rounds)[1:-1]
    assert sum(phase.seconds for phase in phases) == pytest.approx(rounds[-1].started_at - rounds[1].started_at)
    training = median(round_.client_seconds / round_.accepted for round_ in rounds[1:-1])
    overhead = median(phase.seconds for phase in phases) - training
    until_sealed = median(phase.training for phase in phases) - training
    record_property(MEASURED, f"{overhead:.1f} s, {until_sealed:.1f} s of it until the seal")


@pytest.mark.account("Time: a round without functions' clients skips the map")
def test_a_round_of_devices_does_not_enter_the_map(usual: Player) -> None:
    ended = usual.play(run_id="no-functions", rounds=1, cohort={"device": 1}, device_wait_seconds=2)
    assert ended.error == "QuorumNotReached"
    events = usual.steps.get_execution_history(executionArn=ended.arn, maxResults=1_000)["events"]
    entered = {event["stateEnteredEventDetails"]["name"] for event in events if "stateEnteredEventDetails" in event}
    assert entered & {"NoClients", "TrainClients", "InviteDevices"} == {"NoClients", "InviteDevices"}


@pytest.mark.account("Architectures: arm64 compared with x86-64")
def test_arm64_learns_like_x86_64_and_this_machine_recomputes_the_sums_of_both(
    usual: Player, monkeypatch: pytest.MonkeyPatch, record_property: Record
) -> None:
    """An embedded cloud runs both on this machine's processor."""
    cloud = usual.cloud
    if in_an_account():
        monkeypatch.setenv(PREFIX_VARIABLE, arm_prefix(prefix_of()))
        cloud = replace(cloud, federation=connect(cloud.connection))
    other = played(Player.with_program(cloud), "other")
    expected = [this_architecture()] * 2 if cloud.federation.is_local else ["x86_64", "arm64"]
    runs = []
    seconds = []
    for player, run_id, architecture in zip((usual, other), ("usual", "other"), expected, strict=True):
        federation = player.federation
        rounds = read_facts(federation, run_id).rounds
        assert {federation.outputs.architecture, *(round_.architecture for round_ in rounds)} == {architecture}
        assert verify_run(federation.runs, federation.models, run_id).verified
        runs.append(player.document(run_id))
        seconds.append(
            f"{median(round_.client_seconds / round_.accepted for round_ in rounds):.3f} s on {architecture}"
        )
    assert runs[1].rounds[-1].loss == pytest.approx(runs[0].rounds[-1].loss, rel=0.02)
    same = runs[0].rounds[-1].next_global_sha256 == runs[1].rounds[-1].next_global_sha256
    record_property(
        MEASURED, f"a training takes {' and '.join(seconds)}; the models {'are identical' if same else 'differ'}"
    )
