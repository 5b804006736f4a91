"""A serverless container does not run as the owner of its image's files."""

import pytest

from localcloud.sagemaker.image import CannotRun, ImageProgram


def test_a_folder_that_others_cannot_enter_needs_a_chmod(tmp_path):
    (tmp_path / "program").mkdir()
    (tmp_path / "program").chmod(0o750)
    with pytest.raises(CannotRun, match="may not read program"):
        ImageProgram((), tmp_path, {}).check_readable()
    ImageProgram((), tmp_path, {}, sets_modes=True).check_readable()
    (tmp_path / "program").chmod(0o755)
    ImageProgram((), tmp_path, {}).check_readable()
