"""A job on this machine reads the examples of a source from its channels."""

import json

import numpy as np
import pytest

from edgetrain.datasets.options import DataOptions
from edgetrain.errors import DataFileInvalid
from edgetrain.tasks.registry import get_task
from tests.helpers.fakes.box_sets import write_files
from tests.helpers.fakes.coco import write
from training_jobs.channels import read_channel
from training_jobs.folders import TEST, TRAIN, JobFolders
from training_jobs.local_channels import write_channels


def arrays(folder, **more):
    for client in range(2):
        np.savez(folder / f"{client}.npz", x=np.random.default_rng(client).random((4, 64)), y=np.arange(4))
    return DataOptions(npz=folder, **more), get_task("digits")


def make_images(folder, **more):
    return DataOptions(coco=write(folder)[1], **more), get_task("detection")


@pytest.mark.parametrize("written", [arrays, make_images])
def test_the_job_reads_the_sources_examples(tmp_path, written):
    options, task = written(tmp_path, test_share=0.5)
    source = options.data(task, 0)
    job = JobFolders(tmp_path / "job")
    stale = [f"input/data/{name}/old.safetensors" for name in (TRAIN, "validation")]
    write_files(
        job.base, {"input/config/inputdataconfig.json": json.dumps({TRAIN: {}, TEST: {}})} | dict.fromkeys(stale, "")
    )
    assert write_channels(job, task, source) == [TRAIN, TEST]
    assert not job.channel("validation").exists()
    for name in (TRAIN, TEST):
        read = read_channel(job, name, task)
        parts = [part for part in source if part.held_out == (name == TEST)]
        assert read.labels == source.labels
        np.testing.assert_array_equal(read.x, np.concatenate([part.x[:] for part in parts]))
        np.testing.assert_array_equal(read.y, np.concatenate([part.y for part in parts]))


def test_data_without_a_test_set_are_refused(tmp_path):
    options, task = arrays(tmp_path, test_share=0)
    with pytest.raises(DataFileInvalid, match="the data have no test examples"):
        write_channels(JobFolders(tmp_path / "job"), task, options.data(task, 0))
