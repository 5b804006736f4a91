"""The folder in which a simulation keeps copies of the user's data."""

import subprocess
import sys

from edgetrain.common.temporary_folder import TemporaryFolder

KILLED = """
import os, signal
from edgetrain.common.temporary_folder import TemporaryFolder
folder = TemporaryFolder()
(folder.path / "rows").write_text("private")
os.kill(os.getpid(), signal.SIGKILL)
"""


def test_that_of_a_killed_process_is_deleted_and_one_in_use_stays(tmp_path, monkeypatch):
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    used = TemporaryFolder()
    subprocess.run([sys.executable, "-c", KILLED], check=False)
    (left,) = tmp_path.rglob("rows")
    later = TemporaryFolder()
    assert (left.exists(), used.path.is_dir(), later.path.is_dir()) == (False, True, True)
    used.delete()
    later.delete()
    assert not [*tmp_path.iterdir()]
