"""A device takes the seat of one that has stopped, and trains a large model over a link that breaks,
although it is killed.
"""

import threading
from contextlib import closing
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import numpy as np
import pytest
from safetensors.numpy import load_file

import edgetrain
from benchmarks.scale.breaking_link import BreakingLink
from benchmarks.scale.large_sites import STEP, TRAINER
from edgetrain.clients.device.api import DeviceApi
from edgetrain.clients.device.http import UrllibHttp
from edgetrain.clients.device.identity import read_identity
from edgetrain.contracts import Availability
from edgetrain.errors import ApiUnavailable
from localcloud.tests.helpers.waiting import eventually
from tests.helpers.cloud.shell import Shell

MEGABYTES = 40


@pytest.fixture
def operator(tmp_path: Path):
    try:
        yield edgetrain.up(tmp_path / "cloud", stacks=["EdgetrainEdge"], progress=False)
    finally:
        edgetrain.down(tmp_path / "cloud")


def test_a_killed_device_continues_its_transfers(operator: edgetrain.Deployment, tmp_path: Path):
    shell = Shell(tmp_path / "cloud", tmp_path)
    url = operator.outputs()["ApiUrl"]
    (tmp_path / "large.py").write_text(TRAINER.format(numbers=MEGABYTES * 25_000, step=STEP))
    (tmp_path / "data").mkdir()
    np.savez(tmp_path / "data" / "rows.npz", x=np.random.default_rng(0).random((50, 4)), y=np.arange(50) % 2)
    with closing(BreakingLink(url, 2_000_000)) as link:
        for name, api in (("gone", url), ("van", link.divert(url))):
            code = shell.json("devices", "enrol", name)["code"]
            shell.run("device", "enrol", "--api", api, "--code", code, "--folder", name)
        run = operator.federate(tmp_path / "large.py", rounds=1, devices=1, over_select=1, device_metrics=False)
        gone = DeviceApi(*read_identity(tmp_path / "gone"), UrllibHttp())
        codes = shell.run("tasks", "hash", "large.py").stdout.split()[:1]
        eventually(lambda: gone.next_task("large", Availability(examples=50), codes).ticket, "the only seat is taken")
        words = ("device", "train", "--task", "large", "--data", "data", "--allow-code", "large.py", "--folder", "van")
        for direction, most in (("down", 10e6), ("up", 20e6)):
            with shell.start(*words) as device:
                try:
                    eventually(lambda d=direction, m=most: link.carried[d] > m, "a part has passed", seconds=120)
                finally:
                    device.kill()
        assert "made before" in (done := shell.run(*words, "--rounds", "1")).stdout + done.stderr
        run.wait()
    operator.models.download("large", tmp_path / "model")
    assert all((tensor == STEP).all() for tensor in load_file(tmp_path / "model" / "weights.safetensors").values())
    assert link.carried["down"] < 1.15 * MEGABYTES * 1e6
    assert link.carried["up"] < 1.9 * MEGABYTES * 1e6
    assert "or fell silent: 1." in operator.report(run.run_id)


def test_a_download_continues_at_a_server_that_ignores_ranges_and_takes_no_web_page(tmp_path: Path):
    (tmp_path / "portal.html").write_text("Please sign in. " * 10_000)
    (tmp_path / "file").write_bytes(body := np.random.default_rng(0).bytes(200_000))
    with ThreadingHTTPServer(("127.0.0.1", 0), partial(SimpleHTTPRequestHandler, directory=tmp_path)) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            rest = b"".join(UrllibHttp().pieces(f"http://127.0.0.1:{server.server_port}/file", 70_001))
            with pytest.raises(ApiUnavailable, match="a web page instead of a file"):
                next(UrllibHttp().pieces(f"http://127.0.0.1:{server.server_port}/portal.html", 70_001))
        finally:
            server.shutdown()
    assert rest == body[70_001:]
