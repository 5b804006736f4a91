"""The cloud keeps botocore's models of services without their documentation."""

import json
from pathlib import Path
from typing import Any

import pytest
from botocore.loaders import create_loader

from localcloud.service_models import LeanFiles, model_loader, service_model


def undocumented(value: Any) -> Any:
    if not isinstance(value, dict):
        return [undocumented(item) for item in value] if isinstance(value, list) else value
    return {name: "" if name == "documentation" else undocumented(item) for name, item in value.items()}


@pytest.mark.parametrize("kind", ["service-2", "endpoint-rule-set-1", "paginators-1"])
def test_everything_else_is_as_botocore_reads_it(kind: str) -> None:
    fresh = model_loader.__wrapped__()  # the shared loader's models change when other tests use them
    lean, whole = (loader.load_service_model("s3", kind) for loader in (fresh, create_loader()))
    assert json.dumps(undocumented(lean)) == json.dumps(undocumented(whole))


def test_botocore_finds_the_keys_that_it_requires() -> None:
    assert {parameter.documentation for parameter in service_model("s3").client_context_parameters} == {""}


def test_a_member_that_is_named_documentation_stays(tmp_path: Path) -> None:
    members = {"documentation": {"shape": "Text", "documentation": "A text."}}
    (tmp_path / "model.json").write_text(json.dumps(members))
    assert LeanFiles().load_file(str(tmp_path / "model")) == {"documentation": {"shape": "Text", "documentation": ""}}
    assert LeanFiles().load_file(str(tmp_path / "missing")) is None
