"""Upload checkpoints to S3, check by check."""

import pytest

from localcloud.sagemaker.training.outputs import Checkpoints, OutputFailed
from localcloud.sagemaker.training.plan import read_plan
from localcloud.tests.helpers.fakes.training_jobs import Objects
from localcloud.tests.helpers.training_requests import ASKED

IN_S3 = "s3://data/c/step"


@pytest.fixture
def objects():
    return Objects()


@pytest.fixture
def checkpoints(tmp_path, objects):
    (tmp_path / "steps").mkdir()
    kept = {"CheckpointConfig": {"S3Uri": "s3://data/c", "LocalPath": "/opt/ml/steps"}}
    return Checkpoints(read_plan({**ASKED, **kept}), tmp_path, objects)


def test_half_a_file_is_not_copied_while_it_is_written(tmp_path, objects, checkpoints):
    """Otherwise, an incomplete checkpoint would be restored after an interruption."""
    for written in ("1", "12", "123"):
        (tmp_path / "steps" / "step").write_text(written)
        checkpoints.copy_settled()
        assert objects.content == {}
    checkpoints.copy_settled()
    assert objects.content == {IN_S3: b"123"}


def test_what_came_from_s3_is_copied_back_once_it_has_changed(tmp_path, objects, checkpoints):
    objects.content = {IN_S3: b"1", "s3://data/c2/other": b""}
    checkpoints.fetch()
    assert [path.name for path in (tmp_path / "steps").iterdir()] == ["step"]
    objects.refused.add("s3://data/")
    checkpoints.copy_settled()
    checkpoints.finish()
    (tmp_path / "steps" / "step").write_text("12")
    with pytest.raises(OutputFailed, match="Artifact upload failed:Unable to upload file to s3://data/c/step"):
        checkpoints.finish()
    objects.refused.clear()
    checkpoints.finish()
    assert objects.content[IN_S3] == b"12"


def test_a_deleted_checkpoint_is_deleted_in_s3_if_the_role_may(tmp_path, objects, checkpoints):
    objects.content = {IN_S3: b"1"}
    checkpoints.fetch()
    (tmp_path / "steps" / "step").unlink()
    objects.refused.add(IN_S3)
    with pytest.raises(OutputFailed, match="Unable to delete the checkpoint s3://data/c/step"):
        checkpoints.finish()
    objects.refused.clear()
    checkpoints.finish()
    assert objects.content == {}
