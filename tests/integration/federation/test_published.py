"""Published versions of federated runs, as devices and endpoints use them: a single file with model and weights."""

from pathlib import Path

import numpy as np
import skimage.data
from ai_edge_litert.interpreter import Interpreter

from edgetrain import keys
from edgetrain.cloud.registry import find_model
from edgetrain.cloud.session import Session
from edgetrain.common.reporter import Notes
from edgetrain.contracts import Manifest, RunPromotion, ServedPointer, TaskSpec
from edgetrain.datasets.arrays.client_files import HoldOut
from edgetrain.datasets.boxes.images import ImageSource
from edgetrain.datasets.synthetic.scenes import GeneratedScenes
from edgetrain.exporting.sources import download_model
from edgetrain.federated import weights
from edgetrain.importing.imports import import_task
from edgetrain.inputs.images.decoding import resize
from edgetrain.models.detection.centres import read_answer
from edgetrain.models.inference.self_test import load_tested
from edgetrain.models.runtime.detector import Detector
from edgetrain.models.runtime.training_program import TrainingProgram
from edgetrain.sdk.models.public import Models
from edgetrain.storage.base import read_record
from edgetrain.tasks.registry import get_task
from tests.helpers.cloud.live import forget_live_version
from tests.helpers.cloud.player import Player
from tests.helpers.cloud.session import Cloud

SCENES = 40


def published(player: Player, folder: Path, **run_input: object) -> Manifest:
    """Publish a run with one round, and download the version into `folder`."""
    ended = player.play(rounds=1, clients_per_round=2, **run_input)
    assert (ended.status, ended.error, ended.cause) == ("SUCCEEDED", None, None)
    assert ended.output is not None
    manifest = find_model(player.federation, ended.output["task"], ended.output["version"])
    download_model(player.federation, manifest, folder)
    return manifest


def answer(folder: Path, x: np.ndarray) -> dict[str, np.ndarray]:
    """Return the frozen model's output for one example."""
    frozen = Interpreter(str(folder / keys.MODEL_FILE))
    frozen.allocate_tensors()
    frozen.set_tensor(frozen.get_input_details()[0]["index"], x[None])
    frozen.invoke()
    return {output["name"]: frozen.get_tensor(output["index"])[0] for output in frozen.get_output_details()}


def inferred(folder: Path, x: np.ndarray) -> np.ndarray:
    """Return the training program's output with the version's weights."""
    spec = TaskSpec.model_validate_json((folder / keys.SPEC_FILE).read_bytes())
    program = TrainingProgram((folder / keys.PROGRAM_FILE).read_bytes(), spec)
    return program.infer(weights.decode((folder / keys.WEIGHTS_FILE).read_bytes()), x[None])[0]


def test_a_detector_can_be_served(player: Player, tmp_path: Path) -> None:
    task = get_task("detection")
    source = ImageSource(task, GeneratedScenes(SCENES, seed=1), HoldOut(0.1, 1))
    import_task(player.federation, task, source, progress=lambda _: None)
    manifest = published(player, tmp_path, task="detection")
    assert {entry.name for entry in manifest.files} >= {keys.MODEL_FILE, keys.DETECTOR_FILE}, (
        "what a promotion asks for"
    )
    rgb = skimage.data.astronaut()
    x = resize(rgb, 96, 96).astype(np.float32)
    wanted = read_answer(inferred(tmp_path, x))
    for name, array in answer(tmp_path, x).items():
        np.testing.assert_allclose(array, wanted[name], rtol=1e-3, atol=1e-3, err_msg=name)
    assert len(Detector(tmp_path).detect(rgb, min_score=0.0)) > 0
    session = Session(lambda: None, Notes(print))
    session.federation = player.federation
    done = Models(session).download("detection", tmp_path, version=manifest.version, format="int8").int8
    assert done is not None
    assert done.calibration_pictures + done.test_pictures == SCENES
    boxes = load_tested(tmp_path, None).model.run(x, "boxes")
    assert 0 < np.median(np.abs(boxes - wanted["boxes"])) < 0.05


def test_a_run_promotes_its_result_unless_it_is_worse(cloud: Cloud, player: Player, tmp_path: Path) -> None:
    player.data(clients=3, seed=1)
    models = player.federation.models
    pointer = keys.served_pointer("digits")
    forget_live_version(cloud, "digits")

    def promotion(**client: float) -> tuple[int, RunPromotion | None]:
        manifest = published(player, tmp_path, promote=True, client=client)
        return manifest.version, player.federation.state_table.run(manifest.lineage.run_id).promotion

    try:
        version, first = promotion()
        worse, second = promotion(learning_rate=1e-9)
        assert (first.is_promoted, second.is_promoted) == (True, False), (first, second)
        assert f"for version {version}: worse. To promote it" in second.why
        assert second.why.endswith(f"`edgetrain models promote digits --version {worse} --force`")
        assert read_record(models, pointer, ServedPointer).version == version
    finally:
        forget_live_version(cloud, "digits")
