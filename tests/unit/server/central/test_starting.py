"""StartTraining: the request to SageMaker, and errors."""

from dataclasses import replace

import pytest

from edgetrain import keys
from edgetrain.contracts import JOB_FIELDS, TrainingRecord
from edgetrain.datasets.arrays.client_files import HoldOut
from edgetrain.datasets.boxes.images import ImageSource
from edgetrain.datasets.synthetic.scenes import GeneratedScenes
from edgetrain.errors import DataNotFound, InvalidRunInput, ModelNotFound, RunInputDiffers
from edgetrain.importing.client_data import import_clients
from edgetrain.tasks.registry import get_task
from tests.helpers.central import PLATFORM
from tests.helpers.fakes.federation import memory_federation
from tests.helpers.fakes.programs import SPEC
from tests.helpers.rounds.federation import put_live_pointer


def uris(job):
    return {
        channel["ChannelName"]: (
            channel["DataSource"]["S3DataSource"]["S3DataType"],
            channel["DataSource"]["S3DataSource"]["S3Uri"],
        )
        for channel in job["InputDataConfig"]
    }


def test_a_job_trains_on_all_clients_data(central):
    started = central.start(epochs=3)
    assert set(started.job) == set(JOB_FIELDS)
    record = TrainingRecord.model_validate_json(central.stores.runs.get("trainings/first/training.json"))
    data = f"s3://d/datasets/digits/{record.dataset_id}"
    assert uris(started.job) == {
        "train": ("S3Prefix", f"{data}/clients/"),
        "test": ("S3Prefix", f"{data}/test.safetensors"),
    }
    assert started.job["HyperParameters"]["epochs"] == "3"
    assert started.job["ResourceConfig"]["InstanceType"] == PLATFORM.instance_type
    assert started.job["StoppingCondition"] == {"MaxRuntimeInSeconds": 14_400 + 1_800}
    assert started.job["Tags"] == [
        {"Key": "edgetrain:training", "Value": "first"},
        {"Key": "edgetrain:deployment", "Value": "BlueEdgetrain"},
    ]
    assert keys.trained_archive("first", "first").startswith(
        started.job["OutputDataConfig"]["S3OutputPath"].removeprefix("s3://m/") + "/first/"
    )


def test_a_detectors_job_trains_on_images_as_they_came(central):
    task = get_task("detection")
    federation = memory_federation()
    index = import_clients(federation, task, ImageSource(task, GeneratedScenes(20, 0), HoldOut()))
    for key, (body, *_) in federation.data.objects.items():
        central.stores.data.put(key, body)
    found = uris(central.start(task="detection").job)
    assert found == {
        "train": ("ManifestFile", f"s3://d/{index.pictures.train_manifest.key}"),
        "test": ("ManifestFile", f"s3://d/{index.pictures.test_manifest.key}"),
    }


def test_spot_jobs_may_wait(central):
    job = central.start(spot=True, max_seconds=100, instance_type="ml.c5.large").job
    assert job["EnableManagedSpotTraining"] is True
    assert job["StoppingCondition"] == {"MaxRuntimeInSeconds": 1_900, "MaxWaitTimeInSeconds": 2_000}
    assert job["HyperParameters"]["max_seconds"] == "100"
    assert job["ResourceConfig"]["InstanceType"] == "ml.c5.large"


def test_a_jobs_output_is_encrypted_with_the_accounts_own_key(central):
    """The bucket's default is not used, because SageMaker names a key in each request."""
    assert "KmsKeyId" not in central.start(training_id="without").job["OutputDataConfig"]
    central.platform = replace(central.platform, key_arn="arn:aws:kms:us-east-1:123456789012:key/own")
    assert central.start(training_id="with").job["OutputDataConfig"]["KmsKeyId"] == central.platform.key_arn


def test_gpus_are_refused_by_an_image_that_cannot_use_them(central):
    with pytest.raises(InvalidRunInput, match=r"ml\.g5\.xlarge has GPUs, .* -c training_instance_type=ml\.g5\.xlarge"):
        central.start(instance_type="ml.g5.xlarge")
    with pytest.raises(
        InvalidRunInput, match=r"instance_type: TensorFlow does not support the accelerators of ml\.trn1\.2xlarge"
    ):
        central.start(instance_type="ml.trn1.2xlarge")
    central.platform = replace(central.platform, trains_on_gpus=True)
    assert central.start(instance_type="ml.g5.xlarge").job["ResourceConfig"]["InstanceType"] == "ml.g5.xlarge"


def test_a_repeated_request_gives_the_same_answer_after_an_import(central):
    first = central.start()
    central.stores.data.put("datasets/digits/current.json", central.stores.data.get("datasets/digits/current.json"))
    assert central.start() == first
    with pytest.raises(RunInputDiffers, match=r"training 'first' exists .*: epochs was 40, now 2"):
        central.start(epochs=2)


def test_a_base_version_is_a_channel(central):
    with pytest.raises(ModelNotFound, match="base_version is 2: task 'digits' does not have this version"):
        central.start(base_version=2)
    central.stores.models.put(keys.model_file("digits", 2, keys.WEIGHTS_FILE), b"w")
    assert uris(central.start(base_version=2).job)["base"] == (
        "S3Prefix",
        "s3://m/models/digits/000002/weights.safetensors",
    )
    frozen = SPEC.model_copy(update={"features": SPEC.x})
    for name in (keys.SPEC_FILE, keys.PROGRAM_FILE):
        central.stores.models.put(keys.model_file("digits", 2, name), frozen.model_dump_json().encode())
    channels = uris(central.start(base_version=2).job)
    assert channels["base_spec"][1].endswith("000002/task.json")
    assert channels["base_program"][1].endswith("000002/program.tflite")


@pytest.mark.parametrize(
    ("given", "sentence"),
    [
        ({"task": 7}, "task is 7: input should be a valid string"),
        ({"epochs": "3"}, "epochs is '3': input should be a valid integer"),
        ({"instance_type": "big"}, "instance_type is 'big': string should match"),
        ({"rounds": 3}, "rounds is not a field of the input: expected one of task, model, epochs"),
        ({"max_seconds": 1}, "max_seconds is 1: input should be greater than or equal to 60"),
        ({"release_terms": {"live": {"classes": {"zz": 1}}}}, "classes.zz is 1: expected an object with examples"),
    ],
)
def test_wrong_input_is_one_sentence(central, given, sentence):
    with pytest.raises(InvalidRunInput, match=sentence):
        central.start(**given)


def test_without_data_there_is_no_training(central):
    with pytest.raises(DataNotFound, match="edgetrain data import --task detection"):
        central.start(task="detection")


def test_the_live_version_is_resolved_once(central):
    for version in (2, 3):
        central.stores.models.put(keys.model_file("digits", version, keys.WEIGHTS_FILE), b"w")
        put_live_pointer(central.stores, "digits", version)
        assert uris(central.start(base_version="live").job)["base"][1].endswith("000002/weights.safetensors")
