"""Each protective setting is recognised in the template in which it takes effect, and no default is."""

import json
from pathlib import Path
from typing import Any

import pytest

from edgetrain.cloud.deployed_settings import PROTECTIVE, STORAGE, find_settings
from edgetrain.deployment.targets import aws_target
from stacks.settings import KEYS
from tests.helpers.templates.assemblies import synthesise
from tests.helpers.templates.reading import Assembly

OWN_KEEPER = {
    "encryption": "kms",
    "second_factor": "required",
    "keep_images": "never",
    "api_rollouts": "no",
    "keep_updates_days": "30",
    "recovery_days": "400",
    "mask_keeper": "111122223333",
    "mask_keeper_min_clients": "5",
    "alarm_email": "alarms@example.org",
    "endpoints": "yes",
}
OTHER_KEEPER = {
    "recovery_days": "7",
    "serve": "my-pumps,objects",
    "mask_keeper": "arn:aws:lambda:eu-west-1:111122223333:function:Keeper",
    "alarm_topic_arn": "arn:aws:sns:eu-west-1:111122223333:alarms",
}


def read_templates(assembly: Assembly) -> dict[str, Any]:
    return {file.name.split(".")[0]: json.loads(file.read_text()) for file in assembly.folder.glob("*.template.json")}


def test_the_defaults_show_no_setting(aws: Assembly) -> None:
    assert find_settings(read_templates(aws)) == {}


def test_the_cases_have_all_protective_settings() -> None:
    assert {*OWN_KEEPER, *OTHER_KEEPER} == PROTECTIVE < KEYS


@pytest.mark.parametrize("settings", [OWN_KEEPER, OTHER_KEEPER], ids=["own keeper", "other keeper"])
def test_protective_settings_are_found_without_the_record(settings: dict[str, str], tmp_path: Path) -> None:
    templates = read_templates(synthesise(aws_target("x86_64"), tmp_path, **settings, web_price_class="200"))
    assert find_settings(templates) == settings | {"web_price_class": "200"}
    del templates[STORAGE]["Outputs"]
    assert find_settings(templates) == settings


def test_a_setting_with_quotes_and_backslashes_is_read_as_it_was_given(tmp_path: Path) -> None:
    from stacks.application import make_app
    from stacks.recorded_settings import record_settings
    from stacks.storage import StorageStack

    settings = {"operator": "o'hara@example.org", "coco": 'a (b) "\\=é" *'}
    app = make_app(outdir=str(tmp_path), context=settings)
    record_settings(StorageStack(app, STORAGE))
    app.synth()
    assert find_settings(read_templates(Assembly(tmp_path))) == settings
