"""A training job reads the same data from an import as the clients of a federation."""

import json

import numpy as np

from edgetrain import keys
from edgetrain.datasets.arrays.client_files import HoldOut
from edgetrain.datasets.boxes.coco import CocoFolder
from edgetrain.datasets.boxes.images import ImageSource
from edgetrain.federated import weights
from edgetrain.importing.client_data import import_clients
from edgetrain.tasks.registry import get_task
from tests.helpers.fakes.coco import annotation, jpeg, write
from tests.helpers.fakes.federation import memory_federation
from tests.helpers.fakes.images import exif
from training_jobs.channels import read_channel
from training_jobs.folders import TEST, TRAIN, JobFolders


def test_images_and_boxes_match_the_clients(tmp_path):
    def large(document):
        document["images"][0].update(width=8000, height=4000)
        document["annotations"][0]["bbox"] = [2000, 1000, 4000, 2000]
        document["annotations"].append(annotation(9, 3, 1, [300, 120, 80, 60]))

    file, folder = write(tmp_path / "set", large)
    (folder / "door/a.jpg").write_bytes(jpeg(8000, 4000))
    (folder / "door/b.jpg").write_bytes(jpeg(400, 200, exif=exif(6)))
    federation = memory_federation()
    task = get_task("detection").with_labels(("person", "dog"))
    index = import_clients(federation, task, ImageSource(task, CocoFolder(file, folder, clients=1), HoldOut()))

    job = JobFolders(tmp_path / "job")
    job.channels.parent.mkdir(parents=True)
    job.channels.write_text(json.dumps({TRAIN: {}, TEST: {}}))
    for name, annotations, (client,) in (
        (TRAIN, index.pictures.train, index.clients),
        (TEST, index.pictures.test, index.client_tests),
    ):
        channel = job.channel(name)
        (channel / "pictures").mkdir(parents=True)
        (channel / annotations.name).write_bytes(federation.data.get(annotations.key))
        for key in federation.data.keys(keys.images_prefix("detection")):
            (channel / "pictures" / key.rsplit("/", 1)[-1]).write_bytes(federation.data.get(key))
        read = read_channel(job, name, task)
        examples = weights.decode(federation.data.get(client.key))
        assert read.labels == ("person", "dog")
        np.testing.assert_array_equal(read.x, examples["x"])
        np.testing.assert_allclose(read.y, examples["y"], atol=1e-6)
