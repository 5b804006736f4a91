"""`make generate` repairs every generated file, and changes no other.

It is here because it synthesises the templates.
"""

import json
import shutil
import subprocess
import sys

from PIL import Image

from tests.helpers.project import ROOT, tracked_files

#: One file of each writer that needs nothing of the old file.
REMOVED = (
    *("docs/openapi.json", "docs/postman_collection.json", "docs/images/generated-writers.png"),
    *("docs/reference/commands.md", "docs/reference/python.md", "examples/hospitals/run.sh"),
    *("web/src/console/responses.ts", "web/src/predict/responses.ts", "web/src/learn/ticket.schema.ts"),
    *("web/tests/golden/suppression.json", "tests/infrastructure/snapshots/*.json", "docs/reference/*.schema.json"),
)
WITH_TABLES = (
    *("tests/infrastructure/grants.md", "docs/reference/run-input.md", "docs/reference/metrics.md"),
    *("docs/deploying.md", "docs/fleets.md"),
)


def pixels_or_bytes(path):
    return Image.open(path).tobytes() if path.name == "generated-writers.png" else path.read_bytes()


def test_a_damaged_copy_of_the_project_gets_its_files_back(tmp_path):
    files = tracked_files()
    for file in files:
        (tmp_path / file).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / file, tmp_path / file)
    for folder in ("node_modules", "edgetrain/models/runtime/native/libraries"):
        (tmp_path / folder).symlink_to(ROOT / folder)
    for pattern in REMOVED:
        found = list(tmp_path.glob(pattern))
        assert found, pattern
        for file in found:
            file.unlink()
    for page in (tmp_path / name for name in WITH_TABLES):
        page.write_text(page.read_text().replace(":begin -->", ":begin -->stale"))
    notebook = next(tmp_path.glob("notebooks/*.ipynb"))
    notebook.write_text(json.dumps(json.loads(notebook.read_text()) | {"metadata": {"stale": 1}}))
    (tmp_path / "web/tests/golden/versions/pumps/task.json").write_text("stale")

    done = subprocess.run([sys.executable, "-m", "tools.generate"], cwd=tmp_path, capture_output=True, check=False)

    assert done.returncode == 0, done.stderr.decode()
    files = [file for file in files if file.parts[-2:] != ("pumps", "self_test.json")]  # its last digits vary
    assert [file for file in files if pixels_or_bytes(tmp_path / file) != pixels_or_bytes(ROOT / file)] == []
