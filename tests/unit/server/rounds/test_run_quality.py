"""What a run records and publishes about its last detector."""

import pytest

from edgetrain import keys
from edgetrain.contracts import EvaluatedRound, Manifest, PublishModelRequest, RunRecord
from edgetrain.contracts.results import RunQuality
from edgetrain.models.detection.findings import findings_in
from edgetrain.models.evaluation.verdicts import verdict_on
from edgetrain.models.runtime.metrics.evaluation import detections_in
from edgetrain.server.history.reading import read_facts
from edgetrain.server.reports.page import report
from edgetrain.server.rounds.publish_model import publish_model
from edgetrain.server.rounds.run_quality import record_detector_quality
from edgetrain.storage.base import find_record, read_record
from tests.helpers.fakes.echoes import detections
from tests.helpers.rounds.federation import RUN, Federation, put_data
from tests.helpers.rounds.models import TEST, VALIDATION, as_detector


def ended(world: Federation, **given) -> tuple[RunQuality | None, Manifest]:
    world.start(rounds=1, **given)
    if "privacy" in given:
        world.reserve()
    world.play()
    run = world.record(keys.run_record(RUN), RunRecord)
    as_detector(world, run)
    last = world.record(keys.evaluated_round(RUN, 1), EvaluatedRound)
    for _ in range(2):
        program = detections()[0]
        record_detector_quality(world.stores, world.sessions, program, program.spec, run, last)
    published = publish_model(world.stores, PublishModelRequest(run_id=RUN))
    manifest = read_record(world.stores.models, published.manifest_key, Manifest)
    return find_record(world.runs, keys.round_quality(RUN, 1), RunQuality), manifest


def test_a_run_measures_test_and_training_images_and_names_the_worst_validation_images(federation):
    measured, manifest = ended(federation)
    program, x, y = detections()
    quality = measured.quality
    assert quality.test == findings_in(detections_in(program.spec, x[TEST]), y[TEST], program.spec.labels, 0.3)
    assert (quality.chosen_on, quality.training.pictures) == ("nothing", 6 * 16)
    assert measured.images_of == "validation"
    for image in measured.pictures:
        assert image.truths[0][2:] == pytest.approx(y[VALIDATION][image.row, 0, 1:5], abs=1e-4)
    page = report(read_facts(federation.stores, RUN))
    assert verdict_on(manifest).summary in page.replace("\u00a0", " ")
    assert f"edgetrain report {RUN} --with-examples" in page


PRIVATE = {"privacy": {"noise_multiplier": 1.0}, "clients_per_round": 10}


def test_a_private_run_publishes_only_the_counts_of_a_public_test_set(federation):
    measured, manifest = ended(federation, **PRIVATE)
    assert (measured.quality.training, measured.pictures) == (None, ())
    assert "a private run publishes nothing about them" in verdict_on(manifest).training


def test_a_private_run_counts_nothing_in_its_clients_test_images(federation):
    put_data(federation.stores, 10, {"kind": "leaf"})
    measured, manifest = ended(federation, **PRIVATE)
    assert (measured, manifest.lineage.quality is not None) == (None, False)


def test_a_run_that_protects_examples_measures_no_training_images(federation):
    federation.start(rounds=1)
    federation.play()
    run = federation.record(keys.run_record(RUN), RunRecord)
    run = run.model_copy(update={"input": run.input.model_copy(update={"example_privacy": {"epsilon": 3}})})
    as_detector(federation, run)
    program = detections()[0]
    last = federation.record(keys.evaluated_round(RUN, 1), EvaluatedRound)
    record_detector_quality(federation.stores, federation.sessions, program, program.spec, run, last)
    measured = federation.record(keys.round_quality(RUN, 1), RunQuality)
    assert (measured.quality.training, measured.quality.unmeasured, measured.pictures) == (None, "private", ())
