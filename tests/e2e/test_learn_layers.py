"""Compare the gradients of the web app's training worker, in Chromium, with Python's for several layers."""

import base64
import re

import numpy as np
import pytest
import requests

from edgetrain.contracts import ClientSettings, NumberFormat, RoundTerms
from edgetrain.federated import weights
from edgetrain.federated.protocol.assignment import make_client_rng
from edgetrain.models.runtime.training_program import TrainingProgram
from tests.helpers.models.layer_table import CLASSES, RANDOM, TRAINED, bounded, deep
from tests.helpers.models.networks import exported_of
from tests.helpers.models.recurrent_table import LOOPED

#: Recurrent layers in one loop and in nested ones, attention, layer and batch normalisation, random numbers,
#: weight constraints, and a deep network, whose signatures share their operators.
SAMPLE = (
    "recurrent",
    "stacked cells",
    "attention",
    "normalised",
    "normalised by batches",
    "dropped out",
    "bounded",
    "deep",
)
SEED = 7
ROUND = 3
CLIENT = "browser-0f"
EXAMPLES = 21
SETTINGS = ClientSettings(epochs=1, batch_size=8, learning_rate=0.1)
#: Sends a job to the worker as the page does, and returns the update.
WORK = """async ({ worker, files, x, y, ticket }) => {
    const bytes = (text) => Uint8Array.from(atob(text), (character) => character.charCodeAt(0));
    const given = Object.fromEntries(Object.entries(files).map(([name, text]) => [name, bytes(text)]));
    const running = new Worker(worker);
    try {
        return await new Promise((resolve, reject) => {
            running.onerror = (event) => reject(new Error(event.message));
            running.onmessage = ({ data }) => {
                if (data.kind === "failed") reject(new Error(data.said));
                if (data.kind === "trained") resolve(btoa(String.fromCharCode(...data.trained.update)));
            };
            const examples = { x: Float32Array.from(x), y: Float32Array.from(y) };
            running.postMessage({ ...given, examples, ticket });
        });
    } finally {
        running.terminate();
    }
}"""


@pytest.fixture(scope="module")
def worker(site):
    """Return the URL of the web app's training worker."""
    page = requests.get(site.url, timeout=60).text
    scripts = [
        requests.get(f"{site.url}/{name}", timeout=60).text for name in re.findall(r'src="\./([^"]+\.js)"', page)
    ]
    names = set(re.findall(r"worker-[\w-]+\.js", " ".join(scripts)))
    addresses = [f"{site.url.rstrip('/')}/assets/{name}" for name in names]
    (found,) = [address for address in addresses if "training-astray" in requests.get(address, timeout=60).text]
    return found


def ticket() -> dict:
    """Return the part of a ticket that the worker reads."""
    terms = RoundTerms(
        run_id="layers",
        round=ROUND,
        task="layers",
        settings=SETTINGS,
        number_format=NumberFormat(cohort_size=1, max_abs_delta=1024, max_examples=128, fraction_bits=24),
        max_examples=100,
        max_update_norm=None,
        seed=SEED,
    )
    return {**terms.model_dump(mode="json"), "client": CLIENT, "weights": {"sha256": "ab" * 32}}


@pytest.mark.parametrize("case", SAMPLE)
def test_a_browser_trains_layers_as_python_does(case, worker, visit):
    made = exported_of(case, {**TRAINED, **RANDOM, **LOOPED, "bounded": bounded, "deep": deep}[case])
    rng = np.random.default_rng(2)
    base = made.weights
    x = rng.uniform(0, 1, (EXAMPLES, *made.spec.x.shape)).astype(np.float32)
    y = rng.integers(0, CLASSES, EXAMPLES)
    program = TrainingProgram(made.program, made.spec, "litert")
    python = program.train(base, x, {"y": y}, SETTINGS, make_client_rng(SEED, ROUND, CLIENT), deadline=None).weights
    files = {"program": made.program, "spec": made.spec.model_dump_json().encode(), "weights": weights.encode(base)}
    given = {
        "worker": worker,
        "files": {name: base64.b64encode(body).decode() for name, body in files.items()},
        "x": x.ravel().tolist(),
        "y": y.tolist(),
        "ticket": ticket(),
    }
    browser = weights.decode(base64.b64decode(visit().page.evaluate(WORK, given)))
    assert browser.keys() == python.keys()
    deltas = {name: after - base[name] for name, after in python.items()}
    # Some deltas are zero: attention does not depend on the bias of its keys.
    assert sum(np.abs(delta).max() > 1e-4 for delta in deltas.values()) > len(deltas) / 2, "it has learned"
    for name, delta in deltas.items():
        np.testing.assert_allclose(browser[name], delta, rtol=0, atol=1e-5, err_msg=name)
