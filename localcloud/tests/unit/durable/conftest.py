"""S3 and DynamoDB on a data directory, with crashes at any step."""

from pathlib import Path

import pytest

from localcloud.tests.helpers.durable import Data


@pytest.fixture
def data(tmp_path: Path) -> Data:
    return Data(tmp_path)
