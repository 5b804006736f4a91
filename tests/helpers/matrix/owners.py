"""Devices and sites that hold the clients' data, and work in this process."""

import re
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path

import edgetrain
from edgetrain.clients.device.http import UrllibHttp
from edgetrain.clients.device.starting import open_training
from edgetrain.clients.device.terms import Terms
from edgetrain.contracts.privacy.examples import MAX_EXAMPLE_EPSILON
from tests.helpers.matrix.cells import Cell
from tests.helpers.matrix.commands import run_command
from tests.helpers.matrix.data import CLIENTS

#: Asks for work once, and does it.
Worker = Callable[[], None]
#: Each request for work invokes a function, so shorter pauses take much processor time.
PAUSE_SECONDS = 1.5


@contextmanager
def enrol_devices(operator: edgetrain.Deployment, folder: Path) -> Iterator[list[Path]]:
    """Yield the folder of an enrolled device for each client."""
    devices = [folder / f"{folder.name}-{client}" for client in CLIENTS]
    with ExitStack() as stack:
        for device in devices:
            invited = operator.devices.enrol(device.name)
            run_command("device", "enrol", "--api", invited.api, "--code", invited.code, "--folder", device)
            stack.callback(operator.devices.revoke, device.name)
        yield devices


def open_devices(stack: ExitStack, devices: Sequence[Path], terms: Terms, clients: Path) -> list[Worker]:
    """Let each device read its subfolder of `clients`, as `edgetrain device train` does."""

    def require_success(done):
        assert done.state != "refused", done

    settings = {"once": True, "also_answers": False, "cores": 1, "tell": require_success, "say": print}
    return [
        stack.enter_context(open_training(device, clients / client, terms, http=UrllibHttp(), **settings))
        for device, client in zip(devices, CLIENTS, strict=True)
    ]


def join_site(
    operator: edgetrain.Deployment, name: str, cell: Cell, task: Path, data: Path, reading: str = ""
) -> Worker:
    """Let a site on a server join with the policy that `edgetrain site new` writes.

    Noise for examples comes with a budget. `reading` replaces the lines of the policy's table `read`.
    """
    file = Path(name, "site.toml")
    budget = MAX_EXAMPLE_EPSILON if cell.protection == "example_noise" else False
    edgetrain.new_site(
        operator.sites.invite(name, task=task.stem, server=True), data, file, epsilon=budget, progress=False
    )
    policy = file.read_text().replace("# trainers", "trainers")
    if cell.protection == "none":
        policy = re.sub(r"(?m)^mask_keeper .*", "", policy)
    if reading:
        policy = re.sub(r"(?m)^test_share .*", reading, policy)
    file.write_text(policy)
    site = edgetrain.open_site(file, progress=False)
    site.join()
    return partial(site.serve, once=True, cores=1)


def work_until_done(run: edgetrain.Run, workers: Sequence[Worker]) -> edgetrain.Result:
    """Return a run's result. If a worker fails, the run is stopped."""
    with ThreadPoolExecutor(1) as pool:
        result = pool.submit(run.wait)
        try:
            while not result.done():
                time.sleep(PAUSE_SECONDS)
                for work in workers:
                    work()
        except BaseException:
            run.stop()
            raise
        return result.result()
