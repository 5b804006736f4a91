"""Run the program `edgetrain` in processes, as a user does, with a separate cloud started by `edgetrain up`.

The cloud is separate because importing data changes its current data set.
"""

from collections.abc import Iterator
from pathlib import Path

import pytest

from edgetrain.cli.cloud import stop_cloud
from tests.helpers.cloud.shell import Shell, family, left_over


@pytest.fixture
def own_shell(tmp_path: Path) -> Iterator[Shell]:
    """Return a shell with an empty data directory, and stop its cloud if the test leaves it running."""
    made = Shell(tmp_path / "cloud")
    yield made
    stop_cloud(made.data_dir)


@pytest.fixture(scope="session")
def shell(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Shell]:
    """Start a cloud with the application and the data of 20 clients."""
    made = Shell(tmp_path_factory.mktemp("cli") / "cloud")
    try:
        # Whether the detector could be added would depend on the network.
        up = made.run("up", "--detach", "--port", "0", "--no-coco")
        assert len((up.stdout + up.stderr).splitlines()) <= 15
        made.run("data", "import", "--task", "digits", "--clients", "20", "--alpha", "0.3", "--model", "mlp")
        yield made
        # Idle functions end after minutes. An additional round ensures that there are processes when the cloud stops.
        made.run("federate", "--task", "digits", "--rounds", "1", "--clients-per-round", "2")
        started = family(made.json("status")["pid"])
        made.run("down")
    finally:
        stop_cloud(made.data_dir)
    assert len(started) > 1
    assert left_over(started) == []
