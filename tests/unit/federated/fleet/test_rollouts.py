"""Select devices for a roll-out, and decide when to stop it."""

from datetime import UTC, datetime, timedelta

import pytest

from edgetrain.common.p256 import new_key
from edgetrain.contracts import DeviceReport, Rollout, RolloutOrder, Signed, VersionFailure
from edgetrain.errors import UsageError
from edgetrain.federated.fleet.codes import is_publisher, new_code, secret_of
from edgetrain.federated.fleet.rollouts import failures_that_halt, stands_still, version_for

FLEET = [f"device{number}" for number in range(5_000)]


def order(sequence: int = 1, previous: int | None = 1) -> RolloutOrder:
    return RolloutOrder(task="objects", sequence=sequence, version=2, previous=previous, ordered_at="now")


def chosen(percent: int, sequence: int = 1) -> set[str]:
    """Return the devices of a roll-out that has only a percentage, as earlier releases have stored it."""
    signed = Signed(body=order(sequence).model_dump_json(), signature="AA==")
    rollout = Rollout(order=signed, ordinal=1, percent=percent, chosen=1, halts_at=1, changed_at="now")
    return {device for device in FLEET if version_for(rollout, device) == 2}


def test_the_wanted_share_is_chosen_and_stays():
    last: set[str] = set()
    for percent in (1, 10, 50, 100):
        now = chosen(percent)
        assert last <= now
        assert len(now) == pytest.approx(len(FLEET) * percent / 100, abs=120)
        last = now
    assert last == set(FLEET)


def test_each_roll_out_begins_with_others():
    assert len(chosen(10, 1) & chosen(10, 2)) < 100


@pytest.mark.parametrize(("previous", "percent", "state", "version"), [
    (1, 100, "ROLLING", 2),
    (1, 100, "HALTED", 1),
    (None, 100, "HALTED", None),
])  # fmt: skip
def test_what_a_device_runs(previous, percent, state, version):
    signed = Signed(body=order(previous=previous).model_dump_json(), signature="AA==")
    rollout = Rollout(order=signed, ordinal=1, percent=percent, state=state, chosen=1, halts_at=1, changed_at="now")
    assert version_for(rollout, "device1") == version


@pytest.mark.parametrize(
    ("devices", "failures"), [(0, 1), (1, 1), (20, 1), (21, 2), (100, 5), (400, 20), (100_000, 20)]
)
def test_a_roll_out_halts_after_too_many_failures(devices: int, failures: int):
    assert failures_that_halt(devices) == failures


def test_a_code_speaks_of_one_publisher():
    ours = new_key().public_key()
    other = new_key().public_key()
    code = new_code(ours)
    assert is_publisher(f" {code.lower()}\n", ours)
    assert not is_publisher(code, other)
    assert secret_of(code.lower()) == code.partition("-")[0] != secret_of(new_code(ours))
    for wrong in ("", "-", code[:-1], code.replace("-", ""), f"{code}-{code}"):
        with pytest.raises(UsageError, match="the code is invalid"):
            secret_of(wrong)


NOW = datetime(2026, 12, 10, tzinfo=UTC)


@pytest.mark.parametrize(("days", "percent", "state", "runs", "failed", "stalled"), [
    (0.9, 100, "ROLLING", 1, False, False),  # it has a day for the update
    (1.1, 100, "ROLLING", 1, False, True),
    (1.1, 100, "ROLLING", None, False, True),
    (1.1, 100, "ROLLING", 2, False, False),
    (1.1, 100, "ROLLING", 1, True, False),  # a failure is reported separately
    (9.0, 100, "HALTED", 2, False, False),
    (6.9, 1, "ROLLING", 1, False, False),  # it was not selected, and has a week
    (7.1, 1, "ROLLING", 1, False, True),
])  # fmt: skip
def test_a_stalled_roll_out(days, percent, state, runs, failed, stalled):
    signed = Signed(body=order().model_dump_json(), signature="AA==")
    changed_at = (NOW - timedelta(days=days)).isoformat(timespec="seconds")
    rollout = Rollout(
        order=signed, ordinal=1, percent=percent, state=state, chosen=1, halts_at=1, changed_at=changed_at
    )
    other = min({*FLEET} - chosen(1))
    failure = VersionFailure(version=2, sequence=1, reason="it finds nothing") if failed else None
    report = DeviceReport(
        task="objects", version=runs, failure=failure, pictures=0, errors=0, queued=0, dropped=0, software="1"
    )
    assert stands_still(rollout, other, report, NOW) is stalled
