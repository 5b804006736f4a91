"""Run app.py as its users do: in its own process, with the deployed layers."""

import json
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from edgetrain.deployment.packaging.bytecode import find_compiler, missing_compiler
from edgetrain.deployment.packaging.layers import LayerArchives, build_layers
from edgetrain.deployment.targets import make_target
from edgetrain.errors import UsageError
from stacks.packaging.serving import build_serving
from stacks.packaging.setup import build_setup_archives
from stacks.project import PROJECT
from tests.helpers.templates.app import start_app
from tests.helpers.templates.assemblies import SITE_POLICY, STAND_IN_LABELS, synthesise
from tests.helpers.templates.reading import SITE, STACKS, Assembly
from tests.helpers.templates.snapshots import snapshot


def contents(folder: Path) -> dict[str, bytes]:
    return {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def layers_in(files: dict[str, bytes], archives: LayerArchives) -> set[str]:
    return {name for name, path in vars(archives).items() if path.read_bytes() in files.values()}


def in_a_variable(labels: Sequence[str]) -> str:
    """Return labels as a template has them: JSON inside a JSON string."""
    return json.dumps(json.dumps(list(labels)))[1:-1]


def test_with_a_policy_the_application_is_only_a_site(tmp_path: Path) -> None:
    archives = build_layers(make_target("host"), PROJECT)
    process = start_app(tmp_path, target="host", site=json.dumps(SITE_POLICY))
    assert (process.communicate(), process.returncode) == (("", ""), 0)
    assert [path.name for path in tmp_path.glob("*.template.json")] == [f"{SITE}.template.json"]
    assert layers_in(contents(tmp_path), archives) == {"dependencies", "runtime", "signatures", "site", "code"}


@pytest.mark.parametrize("target", ["aws", "host"])
def test_synth_is_offline_and_gives_the_same_bytes_twice(target: str, tmp_path: Path) -> None:
    archives = build_layers(make_target(target), PROJECT)  # this run may download; the next ones use the cache
    python = make_target(target).python
    note = "" if find_compiler(python) else f"edgetrain: {': '.join(missing_compiler(python))}\n"
    setup = build_setup_archives(("web", "digits", "objects"))  # tests/walkthroughs/test_aws.py has DETR, too
    settings = {"setup": "yes", "coco": "no", "endpoints": "yes"}
    folders = [tmp_path / "one", tmp_path / "two"]
    apps = [start_app(folder, target=target, validates=folder.name == "one", **settings) for folder in folders]
    for process in apps:  # concurrent runs share the cache
        output, words = process.communicate()
        assert (process.returncode, output, words) == (0, "", note)
    one, two = map(contents, folders)
    assert one == two
    assert layers_in(one, archives) == vars(archives).keys()
    assert [archive.read_bytes() in one.values() for archive in setup.built.values()] == [True] * 3
    if target == "aws":  # the other tests here use the deployed templates
        aws = synthesise(make_target(target), tmp_path / "stand-ins", **settings)
        labels = build_serving(["objects"]).first_models["objects"].detector.labels
        for stack in STACKS:
            expected = snapshot(aws, stack).replace(in_a_variable(STAND_IN_LABELS), in_a_variable(labels))
            assert snapshot(Assembly(folders[0]), stack) == expected


@pytest.mark.parametrize(
    ("context", "sentence"),
    [
        ({"target": "azure"}, "target is 'azure': expected one of aws, host"),
        ({"architecture": "riscv"}, "architecture is 'riscv': expected one of x86_64, arm64"),
        ({"keep_images": "week"}, "keep_images is 'week': expected one of day, never"),
        ({"keep_image": "day"}, "-c keep_image: there is no such setting: did you mean keep_images?"),
        ({"encryption": "none"}, "encryption is 'none': expected aws or kms"),
        ({"web_price_class": "50"}, "web_price_class is '50': expected one of 100, 200, all"),
        ({"alarm_email": "me"}, "alarm_email is 'me': expected one address like alarms@example.org"),
        ({"coco": "off"}, "coco is 'off': expected yes or no"),
        (
            {"coco": "yes", "setup": "no"},
            "coco=yes has no effect with endpoints=no or setup=no: unset it with -c coco=",
        ),
        (
            {"operator": "ada"},
            "operator is 'ada': expected an e-mail address like ada@example.org, to which Cognito mails the password",
        ),
        ({"instance_type": "large", "endpoints": "yes"}, "instance_type is 'large': expected one like ml.c5.large"),
        (
            {"retrain": "rate(7 days)"},
            "-c retrain: schedules have replaced this setting: leave it out, also in cdk.json, and after deploying run "
            "`edgetrain schedule detection --central --min-feedback 50 --every 7days --monthly-dollars 5`",
        ),
    ],
)
def test_a_wrong_word_is_refused_before_anything_is_built(
    context: dict[str, Any], sentence: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    from stacks import application

    built = []
    monkeypatch.setattr(application, "make_app", partial(application.make_app, context=context))
    monkeypatch.setattr(application, "build_layers", lambda *given: built.append(given))
    monkeypatch.setattr(application, "build_serving", built.append)
    with pytest.raises(UsageError) as refused:
        application.synthesise()
    assert (str(refused.value), built) == (sentence, [])


def test_a_refusal_is_one_sentence_of_the_program(tmp_path: Path) -> None:
    process = start_app(tmp_path, keep_images="week")
    output, words = process.communicate()
    expected = "edgetrain: keep_images is 'week': expected one of day, never\n"
    assert (process.returncode, output, words) == (2, "", expected)
