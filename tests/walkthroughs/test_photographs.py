"""Execute the tutorial's own blocks in a separate cloud: on sections of a real photograph,
and on BCCD if its files are at hand.
"""

import json
import os
import re
import shutil
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from edgetrain.deployment import process
from edgetrain.errors import PackageMissing
from edgetrain.inputs.images.decoding import read_image
from edgetrain.models.runtime.detector import Detector
from edgetrain.tasks.pretrained.table import DINOV2
from tests.helpers.cloud.copies import copy_deployment
from tests.helpers.walkthroughs.page_reader import PATIENCE_SECONDS, Reader
from tools.coins import write_set

UP = {"edgetrain up ": "edgetrain up --port 0 --no-web "}
LESS = {
    "--dataset bccd": "--yolo coins --clients 3 --model mobilenet",
    "train --task detection": "train --task detection --epochs 10",
    "federate --task detection": "federate --task detection --rounds 12",
}


@pytest.fixture
def reader(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Reader]:
    folder = tmp_path_factory.mktemp("photographs")
    try:
        copy_deployment(folder / "cloud")
        made = Reader.of("photographs.md", folder, folder / "cloud", section="Train and use a detector")
        made.environment["EDGETRAIN_DEVICE_DIR"] = str(folder / "device")
        yield made
    finally:
        process.stop(folder / "cloud")


def followed(reader: Reader, image: Path, instead: dict[str, str]) -> tuple[list[float], list[str], list[list[float]]]:
    """Return AP50 of both trainings, the labels that the API returns for the image, and the device's detections."""
    shutil.copy(image, reader.folder / "new.jpg")
    printed = reader.follow(instead=UP | instead, left_out=("edgetrain down ",))
    central, federated = (printed[f"edgetrain {verb} --task detection"] for verb in ("train", "federate"))
    assert "detection version 1 is live" in central
    assert "version 2 is live" in printed["edgetrain models promote detection --version 2 --force"]
    reader.run("edgetrain users add me --scopes detect")
    reader.run("edgetrain detect new.jpg --task detection --user me --out boxes.jpg")
    assert (reader.folder / "boxes.jpg").is_file()
    answer = json.loads(reader.run("edgetrain detect new.jpg --task detection --user me --json 2>/dev/null"))
    assert answer["detections"][0]["label"] in printed["edgetrain predict detection new.jpg"]
    (of_device,) = (text for command, text in printed.items() if command.startswith("edgetrain device run"))
    (seen,) = (json.loads(line) for line in of_device.splitlines() if line.startswith("{"))
    assert seen["version"] == 2
    scores = [float(re.findall(r"[( ]ap50 ([\d.]+),", text)[-1]) for text in (central, federated)]
    return scores, [found["label"] for found in answer["detections"]], seen["detections"]


@pytest.mark.timeout(3 * PATIENCE_SECONDS)
def test_a_reader_trains_a_detector_both_ways_and_uses_it(reader: Reader) -> None:
    coins = write_set(reader.folder / "coins")
    scores, labels, on_device = followed(reader, coins / "images/test/test0.jpg", LESS)
    assert min(scores) > 0.85
    assert abs(len(labels) - len((coins / "labels/test/test0.txt").read_text().splitlines())) <= 2
    assert abs(len(on_device) - len(labels)) <= 1


@pytest.mark.timeout(6 * PATIENCE_SECONDS)
def test_the_page_as_it_is_finds_blood_cells(reader: Reader) -> None:
    datasets = os.environ.get("EDGETRAIN_DATASETS")
    image = None if datasets is None else next(Path(datasets).glob("[bB][cC][cC][dD]*/**/BloodImage_00007.jpg"), None)
    if image is None:
        pytest.skip("EDGETRAIN_DATASETS does not name a folder with BCCD")
    reader.environment["EDGETRAIN_DATASETS"] = str(datasets)
    scores, labels, _ = followed(replace(reader, patience=4 * PATIENCE_SECONDS), image, {})
    assert min(scores) > 0.8
    assert labels.count("WBC") == 1
    assert labels.count("RBC") >= 10


@pytest.mark.timeout(6 * PATIENCE_SECONDS)
def test_the_strongest_detector_passes_every_entrance(reader: Reader) -> None:
    """It trains for a few steps, so the entrances are compared with each other, and not with the true boxes."""
    try:
        DINOV2.read_files()
    except PackageMissing as error:
        pytest.skip(str(error))
    run = replace(reader, patience=4 * PATIENCE_SECONDS).run
    write_set(reader.folder / "coins", 6, 2)
    run("edgetrain up --port 0 --no-web --detach")
    run("edgetrain data import --task detection --yolo coins --clients 2 --model dinov2")
    run("edgetrain train --task detection --epochs 1")

    federate = "edgetrain federate --task detection --rounds 1"
    (reader.folder / "slow.json").write_text(json.dumps({"client": {"views": True, "steps": 300}}))
    assert "-c client_memory_size=" in run(f"! {federate} --input slow.json")
    run(f"{federate} --base-version 1 --clients-per-round 1")
    run("edgetrain models promote detection --version 2 --force")
    assert "because it has attention" in run("! edgetrain models download detection --format int8 --out small")

    check_answers(reader)
    train_with_owners(run)
    simulate = (
        "edgetrain simulate --task detection --yolo coins --clients 2 --model dinov2 --rounds 1 --clients-per-round 1"
    )
    assert "AP50" in run(simulate)
    run("edgetrain tasks build detection --model dinov2 --out built")


def check_answers(reader: Reader) -> None:
    """Compare the answers of the API, Python and a device for version 2 with those of its downloaded file."""
    run = reader.run
    image = reader.folder / "coins/images/test/test0.jpg"
    run("edgetrain users add me --scopes detect && edgetrain models download detection --version 2 --out model")
    detector = Detector(reader.folder / "model")
    scores = [one.score for one in detector.detect(read_image(image.read_bytes()).rgb, min_score=0.001)]
    served = json.loads(
        run(f"edgetrain detect {image} --task detection --user me --min-score 0.001 --json 2>/dev/null")
    )
    assert served["detections"][0]["score"] == pytest.approx(scores[0], abs=1e-5)
    call = f"edgetrain.connect().detect('{image}', 'detection', min_score=0.001)[0].score"
    assert float(run(f'python -c "import edgetrain; print({call})" 2>/dev/null')) == pytest.approx(scores[0], abs=1e-5)
    run("edgetrain devices enrol microscope | sh && edgetrain models rollout detection 2")
    seen = json.loads(run(f"edgetrain device run --task detection --camera {image} --once 2>/dev/null"))
    assert (seen["version"], len(seen["detections"])) == (2, sum(one >= detector.spec.min_score for one in scores))


def train_with_owners(run: Callable[[str], str]) -> None:
    """Train one round on a device, and one at a site, whose policy has to allow a single small batch."""
    run("edgetrain sites invite south --server --task detection > south.json")
    run('edgetrain site new south.json --data "$PWD/coins" --epsilon none')
    run(r"sed -i.first -E 's/^(min_examples|min_steps|min_sites) = .*/\1 = 1/; /^mask_keeper/d' site.toml")
    run("edgetrain site join")
    owners = {
        "device train --task detection --data coins --every 1": "--devices 1 --clients-per-round 0",
        "site serve": "--sites south",
    }
    for version, (owner, cohort) in enumerate(owners.items(), 3):
        federate = f"edgetrain federate --task detection --rounds 1 --batch-size 2 {cohort}"
        assert f"version {version}" in run(f"edgetrain {owner} & trap 'kill $!' EXIT; {federate}")
