"""Changes of a job's record: running times, and the effect of a crash of the cloud."""

from localcloud.sagemaker.training.record import Record
from localcloud.tests.helpers.training_requests import ASKED


def running() -> Record:
    """Return a job whose instance started at second 10, and its program at second 15."""
    record = Record(asked=ASKED, created=0.0).entering("Starting", "a", 0.0).entering("Starting", "b", 5.0)
    return record.entering("Downloading", "", 10.0).entering("Training", "", 15.0)


def test_the_time_at_work():
    record = running()
    assert (record.transitions[0].status, record.transitions[0].message) == ("Starting", "b")
    assert (record.status, record.seconds_at_work(20.0)) == ("InProgress", 10.0)
    interrupted = record.entering("Interrupted", "", 20.0).entering("Starting", "", 100.0)
    assert interrupted.seconds_at_work(200.0) == 10.0
    ended = interrupted.entering("Downloading", "", 200.0).at_its_end(None, 205.0)
    assert ended.described()["TrainingTimeInSeconds"] == ended.described()["BillableTimeInSeconds"] == 15


def test_the_first_stop_request_determines_the_end():
    record = running().asked_to_end("MaxRuntimeExceeded", 20.0).asked_to_end("Stopped", 21.0)
    assert (record.status, record.secondary_status) == ("Stopping", "Stopping")
    ended = record.at_its_end(None, 22.0)
    assert (ended.status, ended.secondary_status) == ("Stopped", "MaxRuntimeExceeded")
    assert ended.asked_to_end("Stopped", 23.0) is ended


def test_the_end_of_a_killed_cloud_is_unknown():
    """Time without the cloud does not count as running time,
    neither for running jobs nor for those that were being stopped.
    """
    assert running().cut_off(50_000.0).seconds_at_work(50_000.0) == 5.0
    stopping = running().asked_to_end("Stopped", 20.0).cut_off(50_000.0)
    assert (stopping.secondary_status, stopping.seconds_at_work(50_000.0)) == ("Stopping", 10.0)
    left_in_order = running().entering("Interrupted", "", 20.0)
    assert left_in_order.cut_off(50_000.0) is left_in_order


def test_it_is_kept_as_it_is():
    record = running().asked_to_end("Stopped", 20.0)
    assert Record.of_json(record.to_json()) == record
