"""Manifests of all releases are read whole, keep their bytes, and stay readable for the devices of 0.8."""

import json

import pytest

from edgetrain import keys
from edgetrain.contracts import DataIndex, Lineage, Manifest
from edgetrain.contracts.private_results import PrivateResults
from edgetrain.contracts.quality import Quality
from edgetrain.contracts.versions import ON_DEVICE
from edgetrain.errors import DataInvalid
from edgetrain.federated.privacy.conditions import list_version_conditions
from edgetrain.federated.privacy.site_names import anonymize_manifest
from edgetrain.migrations.deployment.rewriting import renew_manifest
from edgetrain.models.evaluation.private_results import list_private_remarks
from edgetrain.models.evaluation.verdicts import verdict_on
from edgetrain.storage.base import parse_record
from tests.helpers.fakes.stores import Failing
from tests.helpers.project import ROOT

#: As the releases have stored them.
STORED = {file.stem: file.read_bytes() for file in sorted((ROOT / "tests/stored/manifests").iterdir())}
FINDINGS = {"objects": 9, "right": 7, "wrong": 1, "pictures": 4, "ap50": 0.8}
QUALITY = {"task": "t", "model": "m", "min_score": 0.3, "chosen_on": "test", "test": FINDINGS}
SHARE = {"run_id": "r", "rounds": 2, "noise_multiplier": 1.5, "sampling_probability": 0.5}
#: The entries that a release could write, and that `STORED` lacks.
FURTHER = {
    **dict.fromkeys(("source", "revision", "licence", "package_file", "package_file_sha256", "trained_on"), "text"),
    **dict.fromkeys(("training_id", "simulation", "test_dataset_id", "client", "chosen_by"), "name"),
    **dict.fromkeys(("base_version", "site_count", "device_memory_mb", "thresholds_since", "stopped_by_patience"), 2),
    **dict.fromkeys(("doubt_score", "min_score", "cohort_epsilon"), 0.25),
    "format": "int8",
    "keep": "best",
    "test_part": "half",
    "client_means": ["loss"],
    "has_example_hashes": True,
    "quality": QUALITY,
    "privacy": {"origins": {"task": "public", "metrics": None, "earlier": {"runs": []}}, "share": SHARE},
    "simulated_privacy": {"epsilon": 2.0, "cohort_epsilon": 3.0, "delta": 1e-5},
    "decline": {"round": 1, "metric": "loss", "value": 0.1, "last_value": 0.9, "is_steady": True},
    "private_results": {"max_error": 4.0},
}


def change(name: str, entries: dict | None = None, **fields) -> bytes:
    stored = json.loads(STORED[name])
    return json.dumps(stored | {"lineage": stored["lineage"] | (entries or {})} | fields).encode()


def read(body: bytes) -> Manifest:
    return parse_record(body, keys.MANIFEST_FILE, Manifest)


def list_values(value, path=()) -> set:
    if isinstance(value, dict | list):
        items = value.items() if isinstance(value, dict) else enumerate(value)
        return {found for name, inner in items for found in list_values(inner, (*path, name))}
    return {(path, value)}


@pytest.mark.parametrize("body", [*STORED.values(), change("0_1_run", FURTHER)], ids=[*STORED, "further"])
def test_no_value_is_lost_or_refused(body):
    manifest = read(body)
    written = manifest.model_dump_json().encode()
    stored = json.loads(body)
    if "probabilities" in stored["lineage"]:
        stored["lineage"]["assessment"] |= stored["lineage"].pop("probabilities")
    assert list_values(stored) <= list_values(json.loads(written))
    assert read(written) == manifest


def test_results_that_were_stored_apart_are_part_of_the_assessment():
    head = {"metric": "accuracy", "examples": 5}
    manifest = read(change("0_8_thresholds", {"heads": {"colour": head}}))
    assert manifest.lineage.assessment.heads["colour"].examples == 5
    stored = json.loads(STORED["0_8_thresholds"])["lineage"]
    found = verdict_on(read(STORED["0_8_thresholds"])).assessment
    assert (found.thresholds, found.trades[0].label) == (stored["thresholds"], "worn")


def test_all_metrics_of_a_trainer_are_means_unless_its_manifest_lists_them():
    trainer = [{"name": keys.TRAINER_FILE, "key": "", "sha256": "0" * 64, "size": 1}]
    assert read(STORED["0_1_run"]).lineage.client_means == ()
    assert set(read(change("0_1_run", files=trainer)).lineage.client_means) == {"loss", "accuracy"}
    exact = read(change("0_1_run", {"client_means": []}, files=trainer))
    assert read(exact.model_dump_json().encode()).lineage.client_means == ()


@pytest.mark.parametrize(
    ("index", "states"),
    [
        (None, ["unknown", "unknown"]),
        ({"labels": ("a",), "source": {"kind": "csv"}}, ["broken", "broken"]),
        ({"labels": (), "source": {"kind": "csv", "test_sha256": ""}}, ["unknown", "holds"]),
        ({"labels": ("a",), "source": {"dataset": "digits", "split": "own"}}, ["holds", "holds"]),
    ],
)
def test_the_data_show_what_an_epsilon_without_origins_covers(index, states):
    conditions = list_version_conditions(read(STORED["0_2_private"]), index and DataIndex.model_construct(**index))
    assert [one.state for one in conditions] == [*states, "holds", "broken"]


def test_an_unknown_reason_is_read_as_none():
    assert Quality.model_validate(QUALITY | {"unmeasured": "earlier"}).unmeasured is None


def test_a_device_of_0_8_finds_its_entries_and_no_others():
    stored = json.loads(STORED["0_8_forecast"])
    written = json.loads(read(STORED["0_8_forecast"]).model_dump_json())
    assert (written.keys(), written["format"]) == (stored.keys(), 1)
    assert written["lineage"].keys() == {*stored["lineage"], "client_means"}
    assert written["lineage"]["solved_layer"] == stored["lineage"]["solved_layer"]


def test_devices_get_no_name_of_a_site():
    manifest = read(STORED["0_4_sites"])
    assert manifest.lineage.sites == ("east", "south")
    results = PrivateResults.model_validate({"earlier_sites": ["south"]})
    assert "south" in list_private_remarks(results)[0]
    new = manifest.model_copy(update={"lineage": manifest.lineage.with_private_results(results)})
    for body in (STORED["0_4_sites"], new.model_dump_json().encode()):
        offered = anonymize_manifest(body)
        assert (b"south" in body, b"south" in offered) == (True, False)
        assert (read(offered).lineage.sites, read(offered).lineage.site_count) == ((), 2)
    assert "the Edgetrain at a site is too old" in list_private_remarks(new.lineage.private_results)[0]


@pytest.mark.parametrize("name", STORED)
def test_replacing_a_file_changes_only_its_checksum(name):
    manifest = read(STORED[name])
    key = keys.model_file(manifest.task, manifest.version, keys.MANIFEST_FILE)
    models = Failing({})
    models.put(key, STORED[name])
    entry = manifest.files[0]
    body = b"0" * entry.size
    sha256 = models.put(entry.key, body).sha256
    first = entry.model_copy(update={"sha256": sha256})
    renew_manifest(
        models, manifest.model_copy(update={"files": (first, *manifest.files[1:])}), {entry.name: body}, None
    )
    expected = STORED[name].replace(entry.sha256.encode(), sha256.encode())
    # Only a saved simulation's manifest has white space, which is not kept.
    assert models.get(key).replace(b" ", b"") == b"".join(expected.split())


def test_a_newer_format_is_refused_by_name():
    body = change("0_1_run", {"colour": 1}, format=2)
    with pytest.raises(DataInvalid, match="a newer Edgetrain has written format 2, and this one reads 1"):
        read(body)
    with pytest.raises(ValueError, match="format 2"):
        Manifest.model_validate_json(body, context=ON_DEVICE)


def test_only_a_device_skips_the_entries_of_a_newer_cloud():
    body = change("0_1_run", {"colour": 1, "doubt_score": 0.4, "quality": QUALITY | {"shape": 2}})
    with pytest.raises(DataInvalid, match=r"has the field lineage\.\S+, which this version of Edgetrain does not know"):
        read(body)
    assert Manifest.model_validate_json(body, context=ON_DEVICE).lineage.doubt_score == 0.4


def test_a_lineage_that_states_no_epsilon_keeps_all_else():
    lineage = read(STORED["0_4_sites"]).lineage
    assert lineage.model_dump().keys() - lineage.without_epsilons().model_dump().keys() == {
        "example_epsilon",
        "example_delta",
    }
    assert Lineage(epsilon=1, cohort_epsilon=2, delta=0.1).without_epsilons() == Lineage()
