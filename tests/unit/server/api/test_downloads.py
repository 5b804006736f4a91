"""Who may download a version."""

from types import SimpleNamespace

import pytest

from edgetrain import keys
from edgetrain.contracts.versions import VersionAccess
from edgetrain.server.state import version_access
from edgetrain.server.state.lapses import record_lapse
from tests.helpers.api.gateway import Api

#: Those of a detector, which imported data do not close.
FILES = {keys.WEIGHTS_FILE: b"weights", keys.DETECTOR_FILE: b"{}"}
RUN = {"architecture": "federated", "run_id": "of-functions"}


@pytest.fixture
def api(monkeypatch) -> Api:
    """A deployment with a run of functions and one of devices."""
    made = Api()
    parse = version_access.parse_record
    for run_id, devices in {"of-functions": b"", "of-devices": b"5"}.items():
        made.federation.runs.put(keys.run_record(run_id), devices)

    def parse_or_fake(body, key, kind):
        return (
            SimpleNamespace(input=SimpleNamespace(devices=body)) if key.startswith("runs/") else parse(body, key, kind)
        )

    monkeypatch.setattr(version_access, "parse_record", parse_or_fake)
    return made


def statuses(api: Api, version: int) -> list[int]:
    """Return the status for a person, an administrator, an operator, and a script with the scope `release`."""
    callers = [{"cognito:groups": f"[{group}]"} for group in ("", "admins", "operators")] + [
        {"scope": "edgetrain/release"}
    ]
    return [api.ask("GET", f"/models/ward/{version}/download", claims=claims).status for claims in callers]


@pytest.mark.parametrize("origin", [{"sites": "north,south"}, {"run_id": "of-devices"}, {"run_id": "deleted"}])
def test_a_version_of_sites_or_devices_is_closed_until_it_is_opened(api: Api, origin):
    api.versions.publish("ward", 1, FILES, RUN | origin)
    api.versions.publish("ward", 2, FILES, RUN | {"base_version": 1, "example_uses": {}})
    assert statuses(api, 1) == statuses(api, 2) == [403, 403, 200, 200]
    api.versions.put(keys.model_file("ward", 1, keys.SIGNATURE_FILE), b"rolled out")
    assert (statuses(api, 1)[0], statuses(api, 2)[0]) == (200, 403)
    for version, is_open in ((1, False), (2, True)):
        decision = VersionAccess(is_open=is_open, decided_at="2026-01-01")
        api.versions.put(keys.model_file("ward", version, keys.ACCESS_FILE), decision.model_dump_json().encode())
    assert (statuses(api, 1)[0], statuses(api, 2)[0]) == (403, 200)


@pytest.mark.parametrize(
    "noise",
    [
        {"epsilon": 10.1, "delta": 1e-5},
        {"epsilon": 1, "delta": 0.9},
        {"example_epsilon": 50, "example_delta": 1e-5},
        {"example_uses": {}},
    ],
)
def test_token_noise_opens_no_version(api: Api, noise):
    api.versions.publish("ward", 1, FILES, RUN | {"sites": "north"} | noise)
    assert statuses(api, 1) == [403, 403, 200, 200]


def test_a_version_that_has_lost_its_epsilon_is_closed(api: Api):
    manifest = api.versions.publish("ward", 1, FILES, RUN | {"sites": "north", "epsilon": 1, "delta": 1e-5})
    assert statuses(api, 1) == [200] * 4
    record_lapse(api.versions, manifest, "it was measured without noise")
    assert statuses(api, 1) == [403, 403, 200, 200]


@pytest.mark.parametrize("descent", ["base_version", "weights_of"])
def test_the_descendants_of_a_version_that_an_operator_has_closed_are_closed(api: Api, descent):
    def decide(version, is_open):
        decision = VersionAccess(is_open=is_open, decided_at="2026-01-01")
        api.versions.put(keys.model_file("ward", version, keys.ACCESS_FILE), decision.model_dump_json().encode())

    api.versions.publish("ward", 1, FILES, RUN)
    api.versions.publish("ward", 2, FILES, RUN | {descent: 1})
    api.versions.publish("ward", 3, FILES, RUN | {"base_version": 2})
    decide(1, False)
    assert statuses(api, 2) == statuses(api, 3) == [403, 403, 200, 200]
    decide(2, True)
    assert statuses(api, 2) == statuses(api, 3) == [200] * 4


@pytest.mark.parametrize(
    "lineage",
    [
        RUN,
        {"architecture": "central"},
        RUN | {"sites": "north", "example_epsilon": 3, "example_delta": 1e-5},
        RUN | {"run_id": "of-devices", "epsilon": 10, "delta": 1e-5},
    ],
)
def test_other_versions_are_open(api: Api, lineage):
    api.versions.publish("ward", 1, FILES, lineage)
    assert statuses(api, 1) == [200] * 4


@pytest.mark.parametrize("architecture", ["federated", "central", "simulated"])
def test_imported_data_close_a_version_unless_it_has_noise_or_is_of_handwriting(api: Api, architecture):
    files = {keys.WEIGHTS_FILE: b"weights"}
    lineage = RUN | {"architecture": architecture}
    noise = {"epsilon": 3, "delta": 1e-5}
    api.versions.publish("ward", 1, files, lineage)
    api.versions.publish(
        "ward", 2, files, lineage | ({"simulated_privacy": noise} if architecture == "simulated" else noise)
    )
    api.versions.publish("digits", 1, files, lineage)
    assert (statuses(api, 1), statuses(api, 2)) == ([403, 403, 200, 200], [200] * 4)
    assert api.ask("GET", "/models/digits/1/download", claims={}).status == 200
