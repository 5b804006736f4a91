"""No library that Edgetrain or a trainer loads reports its use."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from edgetrain.common.usage_reports import OPT_OUTS, disable_usage_reports
from edgetrain.models.inference.onnx_model import load_onnx_runtime
from tests.helpers.project import ROOT


def test_libraries_that_are_imported_after_edgetrain_find_their_telemetry_off() -> None:
    code = (
        "import os, edgetrain; from huggingface_hub import constants; "
        "print(constants.HF_HUB_DISABLE_TELEMETRY, os.environ['ORT_DISABLE_TELEMETRY'], "
        "os.environ['FLWR_TELEMETRY_ENABLED'])"
    )
    environment = {name: value for name, value in os.environ.items() if name not in OPT_OUTS}
    assert subprocess.check_output([sys.executable, "-c", code], env=environment, text=True) == "True 1 0\n"


def test_onnx_runtime_finds_its_variable_while_it_loads(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "onnxruntime.py").write_text("import os\nfound = os.environ['ORT_DISABLE_TELEMETRY']\n")
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setenv("ORT_DISABLE_TELEMETRY", "")
    monkeypatch.setitem(sys.modules, "onnxruntime", sys)  # so that the entry is restored or removed afterwards
    del sys.modules["onnxruntime"]
    assert load_onnx_runtime().found == "1"


def test_a_users_own_choice_stays(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("FLWR_TELEMETRY_ENABLED", "1")
    disable_usage_reports()
    assert os.environ["FLWR_TELEMETRY_ENABLED"] == "1"


def test_every_cdk_application_turns_the_cdks_reports_off() -> None:
    for file in (ROOT / "cdk.json", *ROOT.glob("examples/*/cdk.json"), *ROOT.glob("localcloud/examples/*/cdk.json")):
        settings = json.loads(file.read_text())
        assert (settings["versionReporting"], settings["context"]["cli-telemetry"]) == (False, False), file
