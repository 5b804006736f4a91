"""Synthesise the application and its sites.

Most tests look at templates, which contain only the hashes of layers. These assemblies use stand-ins for the layers'
zip files, so that nothing is downloaded. test_synth.py runs app.py with the deployed layers.
"""

import os
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from edgetrain.aws.setup_parts import Part
from edgetrain.common.application.artifacts import DOCKERFILE
from edgetrain.common.application.node import use_node
from edgetrain.deployment.naming import COCO_VARIABLE, SETUP_VARIABLE
from edgetrain.deployment.packaging.archive import write_zip
from edgetrain.deployment.packaging.layers import LayerArchives
from edgetrain.deployment.targets import Target, aws_target
from edgetrain.tasks.builtin.objects import detector_spec
from stacks.packaging.serving import FirstModel, ServingArtifacts
from stacks.packaging.setup import SetupArchives
from tests.helpers.templates.reading import SITE, SITE_WITH_JOBS, Assembly

use_node()  # before anything imports the CDK
#: The CDK's own rules for templates take longer than the rest of a synthesis.
#: test_synth.py runs app.py with them, `make lint` has cfn-lint.
os.environ["CDK_VALIDATION"] = "false"

#: Its data are a folder, and a prefix that may be a single object.
SITE_POLICY: dict[str, Any] = {
    "name": "north",
    "account": "111122223333",
    "operator": "123456789012",
    "api": "https://api.example/api",
    "data_key": "arn:aws:kms:eu-north-1:111122223333:key/ward",
    "tasks": {"sepsis": {"data": "s3://ward-data/sepsis/"}, "falls": {"data": "s3://ward-lab/falls.csv"}},
}
#: The labels of the first model's stand-in.
STAND_IN_LABELS = ("cat", "cup")


def stand_ins(folder: Path, mark: str) -> LayerArchives:
    """Replace the layers by stand-in zip files. `mark` makes their hashes differ."""
    paths = {}
    for layer in ("dependencies", "runtime", "pictures", "signatures", "accounting", "site", "code"):
        paths[layer] = folder / f"{layer}.zip"
        write_zip({"python/stand_in.txt": f"{layer} {mark if layer != 'code' else ''}".encode()}, paths[layer])
    return LayerArchives(**paths)


def stand_in_artifacts(folder: Path) -> ServingArtifacts:
    """Replace the images' build contexts and the first model by small folders and a file."""
    model = folder / "model.tar.gz"
    images = [folder / "image", folder / "training-image"]
    for image in images:
        (image / DOCKERFILE).parent.mkdir(parents=True)
        (image / DOCKERFILE).write_text("FROM scratch\n")
    model.write_bytes(b"stand-in")
    first = FirstModel(model, detector_spec(STAND_IN_LABELS))
    return ServingArtifacts(image=images[0], training_image=images[1], first_models={"objects": first})


def stand_in_setup(folder: Path, parts: Sequence[Part]) -> SetupArchives | None:
    """Replace the archives of the setup by small zip files."""
    for part in parts:
        write_zip({"stand_in.txt": part.encode()}, folder / f"{part}.zip")
    return SetupArchives({part: folder / f"{part}.zip" for part in parts}) if parts else None


def synthesise(target: Target, folder: Path, **context: str) -> Assembly:
    from stacks.application import ApplicationSettings, add_stacks, make_app

    archives = stand_ins(folder / "layers", f"{target.name} {target.architecture}")
    app = make_app(outdir=str(folder / "out"), context=context)
    with pytest.MonkeyPatch.context() as patch:  # users' defaults, which the other tests switch off
        patch.delenv(SETUP_VARIABLE, raising=False)
        patch.delenv(COCO_VARIABLE, raising=False)
        settings = replace(ApplicationSettings.of(app), target=target)
    artifacts = stand_in_artifacts(folder / "serving")
    files = stand_in_setup(folder / "setup", settings.setup.parts)
    add_stacks(app, settings, archives=archives, artifacts=artifacts, setup_files=files)
    app.synth()
    return Assembly(folder / "out")


def stand_in_site(patch: pytest.MonkeyPatch, folder: Path) -> None:
    """Let the construct `Site` use stand-ins for its layers and its image."""
    archives = stand_ins(folder / "layers", "")
    image = stand_in_artifacts(folder / "images").image
    patch.setattr("edgetrain.deployment.constructs.sites.construct.build_layers", lambda *_: archives)
    patch.setattr("edgetrain.deployment.constructs.sites.construct.site_context", lambda *_: image)


def synthesise_sites(folder: Path) -> Assembly:
    """Synthesise the stacks `SITES`, with cdk-nag's rules."""
    from edgetrain.clients.site.policy_file import policy_of
    from stacks import nag
    from stacks.application import make_app
    from stacks.site import SiteStack

    app = make_app(outdir=str(folder / "out"))
    with pytest.MonkeyPatch.context() as patch:
        stand_in_site(patch, folder)
        for name, more in ((SITE, {}), (SITE_WITH_JOBS, {"instance_type": "ml.m5.large", "disk_mb": 50_000})):
            SiteStack(app, name, policy=policy_of(SITE_POLICY | more, "policy"), target=aws_target("x86_64"))
    nag.check(app)
    app.synth()
    return Assembly(folder / "out")
