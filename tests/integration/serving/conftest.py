"""A separate embedded cloud with storage and endpoint."""

import json
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from edgetrain.cli.demos import photographs
from edgetrain.cloud.connection import Connection
from edgetrain.deployment import embedded, process
from edgetrain.deployment.assembly import MANIFEST
from edgetrain.operating.setup.pretrained import import_pretrained
from localcloud.cloud import SCRATCH
from tests.helpers.cloud.served import INFERENCE, STORAGE, Served, processes
from tests.helpers.cloud.session import OWN_ENDPOINTS, say
from tests.helpers.project import ROOT


@pytest.fixture(scope="session")
def photograph() -> bytes:
    """Return a JPEG of a person."""
    return photographs.photograph("astronaut")


def reduced(assembly: Path, folder: Path) -> Path:
    """Copy an assembly with only the storage and endpoint stacks, which tests may modify."""
    kept = [STORAGE, INFERENCE, f"{STORAGE}.assets", f"{INFERENCE}.assets"]
    manifest = json.loads((assembly / MANIFEST).read_text())
    manifest["artifacts"] = {name: manifest["artifacts"][name] for name in kept}
    folder.mkdir()
    (folder / MANIFEST).write_text(json.dumps(manifest))
    for stack in (STORAGE, INFERENCE):
        for suffix in ("assets.json", "template.json"):
            shutil.copy(assembly / f"{stack}.{suffix}", folder)
        listed = json.loads((folder / f"{stack}.assets.json").read_text())
        for asset in listed["files"].values():
            source = asset["source"]["path"]
            if not (folder / source).exists():
                (folder / source).symlink_to(assembly / source)
    return folder


@pytest.fixture(scope="session")
def served(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Served]:
    data_dir = tmp_path_factory.mktemp("served")
    built = embedded.assembly(ROOT / "build" / "assembly", say, context=OWN_ENDPOINTS)
    assembly = reduced(built, data_dir / "assembly")
    running = process.start(data_dir, port=0)
    try:
        embedded.deploy(running.endpoint, assembly, say)
        made = Served(Connection.embedded(running.endpoint), data_dir, assembly)
        import_pretrained(made)  # type: ignore[arg-type]
        yield made
    finally:
        process.stop(data_dir)
    assert processes(data_dir) == []
    assert list((data_dir / SCRATCH / "endpoints").iterdir()) == []
