"""A task with the real sentence encoder trains alike in every place, and answers alike at every entrance."""

import json
import random
import subprocess
from contextlib import ExitStack
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from playwright.sync_api import expect

import edgetrain
from benchmarks.accuracy.devices import EDGETRAIN, Camera
from edgetrain import limits
from edgetrain.common.reporter import SILENT
from edgetrain.errors import HubUnavailable
from edgetrain.sdk.deployment import Deployment
from edgetrain.tasks.pretrained.table import MINILM
from tests.helpers.browser.predict_page import PredictPage, look_at
from tests.helpers.browser.site import SCREENS
from tests.helpers.sites.serving import join_sites, while_serving

TASK = """
import edgetrain
from edgetrain.tables import Category, Columns, Text

labels = ("billing", "fault")
columns = Columns(Category("plan", ["home", "firm"]), Text("message", 0), tokenizer=edgetrain.backbones.tokenizer())
learner = edgetrain.Linear()


def model():
    from keras import Input, Sequential, layers

    return Sequential([Input((columns.width,)), edgetrain.backbones.minilm(columns), layers.Dense(len(labels))])
"""
WORDS = {"billing": ("invoice", "refund", "price", "payment"), "fault": ("broken", "slow", "offline", "crash")}
COMMON = ("please", "help", "my", "today", "again", "the", "why", "thanks", "hello", "since", "week")
LONG = "no signal at all " * 500
#: The task has no hashed words, so only the encoder can tell the first two apart.
TEXTS = [
    "Please help, my refund!",
    "Hello, offline again",
    "",
    None,
    LONG,
    "😡📶",
    "网络坏了",
    7,
    "[SEP]",
    'a,\n"b"',
]
ROWS = [{"plan": "home", "message": text} for text in TEXTS]


def write_messages():
    draw = random.Random(0)
    Path("data").mkdir()
    for owner in ("east", "north", "west"):
        rows = [
            (draw.choice(["home", "firm"]), " ".join([draw.choice(WORDS[topic]), *draw.sample(COMMON, 3)]), topic)
            for topic in [*WORDS] * 45
        ]
        pd.DataFrame(rows, columns=["plan", "message", "label"]).to_csv(f"data/desk-{owner}.csv", index=False)


def list_probabilities(answers):
    return [[*answer["probabilities"].values()] for answer in answers]


def test_sentences_get_equal_answers_everywhere(site, see, tmp_path, monkeypatch):
    try:
        MINILM.read_files(print)
    except HubUnavailable as error:
        pytest.skip(str(error))
    monkeypatch.chdir(tmp_path)
    Path("desks.py").write_text(TASK)
    write_messages()
    operator = Deployment(lambda: site.api.cloud.connection, SILENT)
    operator.import_data("desks.py", data=edgetrain.DataOptions(csv="data", test_share=0.2))
    operator.federate("desks").wait()
    operator.models.promote("desks", 1)
    operator.models.download("desks", "model")
    wanted = edgetrain.predict("model", ROWS)
    assert [*wanted.classes[:2]] == ["billing", "fault"]

    def check(values, rows=slice(None)):
        np.testing.assert_allclose(values, wanted.values[rows], atol=1e-5)

    check(operator.models.predict("desks", ROWS).values)
    pd.DataFrame(ROWS, dtype=object).to_csv("new.csv", index=False)
    subprocess.run([*EDGETRAIN, "predict", "model", "new.csv", "--out", "answers.csv"], check=True)
    check(pd.read_csv("answers.csv")[[*WORDS]])

    token = site.api.token_of(site.api.new_client("edgetrain/predict"))

    def post(media_type, body):
        headers = {"Authorization": f"Bearer {token}", "Content-Type": media_type}
        return site.api.request("POST", "/predictions?task=desks", data=body, headers=headers).json()

    # JSON may end a text with half an emoji.
    instances = [{**ROWS[0], "message": TEXTS[0] + "\ud83d"}, *ROWS[1:]]
    check(list_probabilities(post("application/json", json.dumps({"instances": instances}))["predictions"]))
    check(list_probabilities(post("text/csv", Path("new.csv").read_bytes())["predictions"]))
    too_many = [TEXTS.index(LONG)] * (limits.PREDICTION_TOKENS // MINILM.tokens + 1)
    pd.DataFrame([ROWS[row] for row in too_many]).to_csv("long.csv", index=False)
    assert post("text/csv", Path("long.csv").read_bytes())["error"]["code"] == "input_too_large"

    page = PredictPage(see(**SCREENS["phone"]).page, site.url, "desks")
    expect(page.switch).to_be_disabled()
    page.type({"plan": "home", "message": TEXTS[0]})
    page.answered("on the service")
    check(page.numbers(2), [0])
    look_at(page, "sentence")
    for name, rows in (("new.csv", slice(None)), ("long.csv", too_many)):
        page.choose(Path(name))
        page.answered(f"{name} answered by version 1 on the service")
        check(page.numbers(2), rows)

    sites = join_sites(operator, site.api.cloud.data_dir, "desks", [])
    for one in sites:
        one.approve(operator.sites.program("desks.py"))
    names = [one.policy.name for one in sites]
    at_sites = while_serving(sites, operator.federate("desks", sites=names, secure_aggregation=True).wait)
    np.testing.assert_allclose(at_sites.predict(ROWS).values, wanted.values, atol=1e-3)

    with ExitStack() as stack:
        for file in sorted(Path("data").iterdir()):
            device = Camera(tmp_path / f"till-{file.stem}")
            device.images.mkdir(parents=True)
            file.copy(device.images / "rows.csv")
            device.enrol(operator)
            stack.callback(operator.devices.revoke, device.folder.name)
            stack.enter_context(device.training("desks", "--every", "1"))
        # These devices hold out no rows, so their model differs.
        assert [*operator.federate("desks", devices=3).wait().predict(ROWS[:2]).classes] == ["billing", "fault"]
        operator.models.rollout("desks", 1, force=True)
        printed = subprocess.check_output(device.command("run", "--task", "desks", "--input", "new.csv", "--once"))
        check(list_probabilities(map(json.loads, printed.splitlines())))
