"""A browser's update equals Python's, and its memory does not grow with the number of steps."""

import json
import math
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

import numpy as np
import psutil
import pytest
import requests
from playwright.sync_api import expect

from edgetrain.cli.demos.learn_page import LearnPage
from edgetrain.contracts import TaskSpec, Ticket
from edgetrain.datasets.arrays.leaf import LeafSource
from edgetrain.federated import weights
from edgetrain.federated.protocol.assignment import make_assignment
from edgetrain.importing.imports import import_task
from edgetrain.models.runtime.training_program import TrainingProgram
from edgetrain.models.runtime.updates import make_update
from edgetrain.tasks.builtin.femnist import Femnist
from tests.helpers.browser.learn_page import requests_of, start_open
from tests.helpers.browser.site import PATIENCE_MS, Open
from tests.helpers.cloud.player import Player
from tests.helpers.fakes import leaf

TASK = "femnist"
#: The first steps allocate memory that later ones reuse. The later ones must not add any;
#: each step computes megabytes of data.
FIRST_STEPS = 10
STEPS = 60
MORE_BYTES = 25e6


class Smooth(Femnist):
    """A network like the small one, with sigmoids and average pools.

    At a relu or a max-pool, rounding decides between nearly equal numbers, and 60 steps amplify that.
    """

    def models(self) -> Mapping[str, Callable[[], Any]]:
        def build() -> Any:
            from keras import Sequential, layers

            return Sequential(
                [
                    layers.Input(self.x.shape),
                    layers.Rescaling(-1.0, 1.0),
                    layers.Conv2D(16, 5, padding="same"),
                    layers.Activation("sigmoid"),
                    layers.AveragePooling2D(2),
                    layers.Conv2D(32, 5, padding="same"),
                    layers.Activation("sigmoid"),
                    layers.AveragePooling2D(2),
                    layers.Flatten(),
                    layers.Dense(64),
                    layers.Activation("sigmoid"),
                    layers.Dense(len(self.labels)),
                ]
            )

        return {"smooth": build}


@pytest.fixture(scope="module")
def letters(player: Player, tmp_path_factory: pytest.TempPathFactory) -> str:
    """Return a task whose inputs are the drawings exactly as they are stored."""
    task = Smooth()
    folder = leaf.write_folder(tmp_path_factory.mktemp("leaf"), [{"f0001_00": 12, "f0002_00": 12}])
    import_task(player.federation, task, LeafSource(task, folder), model="smooth", progress=lambda _: None)
    return TASK


def test_a_browser_sends_the_same_update_as_python(
    learner: str, see: Open, player: Player, letters: str, tmp_path: Path
) -> None:
    page = LearnPage(see(person=learner).page)
    page.draw_all("0147")
    with page.page.expect_download() as saving:
        page.page.get_by_role("button", name="Save them to a file").click()
    saving.value.save_as(tmp_path / "drawings.json")
    sent = requests_of(page, "PUT")
    run = start_open(
        player,
        "alike",
        task=letters,
        cohort={"lambda": 1, "device": 1},
        client={"steps": STEPS, "batch_size": 4, "learning_rate": 0.03},
    )
    with page.page.expect_response(
        lambda answer: "/tasks/next" in answer.url and answer.status == 200, timeout=PATIENCE_MS
    ) as given:
        page.join.click()
        page.page.get_by_role("combobox", name="Model").select_option(letters)
    ticket = Ticket.model_validate(given.value.json())
    memory = watched_memory(page)
    expect(page.page.get_by_text("Round 1: your update counts")).to_be_visible()
    assert player.wait(run).status == "SUCCEEDED"

    (upload,) = sent
    browser = weights.decode(upload.post_data_buffer or b"")
    python = python_update(ticket, tmp_path / "drawings.json")
    assert browser.keys() == python.keys()
    for name, delta in python.items():
        assert np.abs(delta).max() > 1e-4, f"{name} has learned"
        np.testing.assert_allclose(browser[name], delta, rtol=0, atol=1e-6, err_msg=name)
    assert memory[max(memory)] - memory[min(memory)] < MORE_BYTES, memory


def watched_memory(page: LearnPage) -> dict[int, int]:
    """Return the memory of the browser's pages in bytes by number of steps, beginning with `FIRST_STEPS`."""
    held: dict[int, int] = {}
    progress = page.page.get_by_role("progressbar", name="Steps of this round")
    while len(held) < 2 or max(held) < STEPS - 5:
        share = progress.get_attribute("value") or "0"
        if (step := round(float(share) * STEPS)) >= FIRST_STEPS:
            held[step] = sum(map(renderer_bytes, psutil.Process().children(recursive=True)))
    return held


def renderer_bytes(process: psutil.Process) -> int:
    """Return the memory of a process that shows pages, and 0 for any other."""
    try:
        return process.memory_info().rss if "--type=renderer" in process.cmdline() else 0
    except psutil.NoSuchProcess:  # a function of the cloud has ended
        return 0


def python_update(ticket: Ticket, drawings: Path) -> dict[str, np.ndarray]:
    """Return the update that a device with the same examples would send."""
    program, spec_text, base = (
        requests.get(file.url, timeout=60).content for file in (ticket.program, ticket.spec, ticket.weights)
    )
    spec = TaskSpec.model_validate_json(spec_text)
    document = json.loads(drawings.read_text())
    (mine,) = document["user_data"].values()
    x = np.array(mine["x"], np.float32).reshape(-1, *spec.x.shape)
    y = np.array([spec.labels.index(document["labels"][label]) for label in mine["y"]], np.int32)
    # Browsers use LiteRT, too.
    update = make_update(
        TrainingProgram(program, spec, "litert"),
        weights.decode(base),
        x,
        {spec.y[0].name: y},
        make_assignment(ticket),
        deadline=math.inf,
    )
    return weights.decode(update.body)
