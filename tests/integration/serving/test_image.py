"""Execute the Dockerfile's steps for `serve` in a new virtual environment and a separate folder.

This checks that the locked packages install with their hashes, that the copied files are sufficient for the program,
and that the entry point starts, responds and ends as SageMaker requires.
As in a serverless endpoint, the program is not root, and cannot write to its files, its model or its home.
This does not check the base image (its Python, C library and CA certificates), or `docker build` itself.
"""

import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import numpy as np
import psutil
import pytest
import requests

from edgetrain import keys
from edgetrain.common.application.artifacts import DOCKERFILE
from edgetrain.common.archives import unpack
from edgetrain.contracts import TaskSpec
from edgetrain.deployment.targets import AWS_PYTHON
from edgetrain.exporting.exported_onnx import make_served_files
from localcloud.place import LOOPBACK
from localcloud.sagemaker.container import free_port
from localcloud.sagemaker.dockerfile import entry_point, environment, stages
from localcloud.tests.helpers.waiting import eventually
from stacks.packaging.serving import build_image_context, build_serving
from tests.helpers.cloud.served import LABEL_PERSON
from tests.helpers.fakes.trainers import TRAINER, X, simulated, write_graph
from tests.helpers.project import ROOT

TARGET = "serve"
#: Arguments of `Popen`. Root runs the program as `nobody`; other users cannot, and run it themselves.
NOT_ROOT: dict[str, Any] = {"user": 65534, "group": 65534, "extra_groups": []} if os.geteuid() == 0 else {}


@dataclass(frozen=True)
class Image:
    """The result of the steps: `root` corresponds to the container's `/`, with the Python of a virtual environment."""

    root: Path
    workdir: Path
    variables: dict[str, str]
    command: list[str]

    def run(self, *arguments: str | Path, **variables: str) -> "subprocess.CompletedProcess[str]":
        """Run the image's Python to its end."""
        how = {"cwd": self.workdir, "env": self.variables | variables, **NOT_ROOT}
        return subprocess.run(
            [self.command[0], *arguments], capture_output=True, text=True, timeout=60, check=False, **how
        )


@contextmanager
def public_folder() -> Iterator[Path]:
    """Provide a temporary folder that every user can enter, unlike pytest's."""
    with tempfile.TemporaryDirectory(prefix="edgetrain-image-", dir="/tmp") as name:
        Path(name).chmod(0o755)
        try:
            yield Path(name)
        finally:
            change_modes(Path(name), "u+w")


def change_modes(folder: Path, modes: str) -> None:
    subprocess.run(["chmod", "-R", modes, folder], check=True)


def find_python() -> str:
    """Return a Python that the program's user can run. Ours may be in root's home."""
    for python in (sys.executable, *(Path(folder, f"python{AWS_PYTHON}") for folder in os.get_exec_path())):
        real = os.path.realpath(python)
        with suppress(PermissionError, FileNotFoundError):
            if subprocess.run([real, "-I", "-c", "import ensurepip"], check=False, **NOT_ROOT).returncode == 0:
                return real
    pytest.fail(f"only root can run Python {AWS_PYTHON} here: install one outside root's home, and put it on the PATH")


@pytest.fixture(scope="module")
def image() -> Iterator[Image]:
    with public_folder() as root:
        yield build_image(root)


def build_image(root: Path) -> Image:
    context = build_image_context(root / "contexts")
    stage = stages((context / DOCKERFILE).read_text())[TARGET]
    (workdir,) = (root / instruction.text.lstrip("/") for instruction in stage if instruction.word == "WORKDIR")
    workdir.mkdir(parents=True)
    subprocess.run([find_python(), "-m", "venv", root / "venv"], check=True)
    change_modes(root, "a+rX")
    kept = {name: value for name, value in os.environ.items() if not name.startswith(("PYTHON", "AWS_", "VIRTUAL_ENV"))}
    path = os.pathsep.join([str(root / "venv" / "bin"), os.environ["PATH"]])
    # pip would spend most of its time compiling modules that the program never imports.
    variables = {**kept, "PATH": path, "PIP_COMPILE": "false", **environment(stage)}
    for step in stage:
        if step.word == "COPY":
            copy(context, workdir, step.arguments)
            change_modes(workdir / step.arguments[1], "go=")  # as from a builder with a strict umask
        elif step.word == "RUN":
            done = subprocess.run(
                ["/bin/sh", "-c", step.text],
                cwd=workdir,
                env=variables,
                umask=0o022,
                capture_output=True,
                text=True,
                check=False,
            )
            assert done.returncode == 0, f"{step.text}: {done.stdout}{done.stderr}"
    change_modes(root, "a-w")
    variables = {"PATH": path, "HOME": str(root), **environment(stage)}
    program, *arguments = entry_point(stage)
    return Image(root, workdir, variables, [str(root / "venv" / "bin" / program), *arguments, TARGET])


def copy(context: Path, workdir: Path, arguments: list[str]) -> None:
    source, target = arguments
    if (context / source).is_dir():
        shutil.copytree(context / source, workdir / target)
    else:
        (workdir / target).parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(context / source, workdir / target)


@dataclass(frozen=True)
class Container:
    """The running program. `model` corresponds to /opt/ml/model."""

    process: "subprocess.Popen[str]"
    url: str
    model: Path

    def invoke(self, body: bytes, **headers: str) -> requests.Response:
        return requests.post(
            f"{self.url}/invocations", data=body, headers={"Content-Type": "image/jpeg", **headers}, timeout=60
        )

    def ping(self) -> bool:
        try:
            return requests.get(f"{self.url}/ping", timeout=5).status_code == 200
        except requests.ConnectionError:
            return False


@pytest.fixture
def base() -> Iterator[Path]:
    """The folder that corresponds to /opt/ml."""
    with public_folder() as folder:
        yield folder


@pytest.fixture
def container(image: Image, base: Path) -> Iterator[Container]:
    unpack(build_serving(["objects"]).first_models["objects"].archive.read_bytes(), base / "model")
    with start_container(image, base, "objects") as started:
        yield started


@contextmanager
def start_container(image: Image, base: Path, task: str) -> Iterator[Container]:
    change_modes(base, "a=rX")
    port = free_port()
    fields = {"EDGETRAIN_TASK": task, "SAGEMAKER_BIND_TO_PORT": str(port), "SERVE_HOST": LOOPBACK}
    process = subprocess.Popen(
        image.command,
        cwd=image.workdir,
        env={**image.variables, **fields, "SAGEMAKER_BASE_DIR": str(base)},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        **NOT_ROOT,
        text=True,
    )
    made = Container(process, f"http://{LOOPBACK}:{port}", base / "model")
    try:
        eventually(lambda: made.ping() or process.poll() is not None, "it answers, or has ended")
        assert process.poll() is None, process.communicate()[0]
        yield made
    finally:
        process.kill()
        process.wait()
        process.stdout.close()


def test_it_finds_a_person(container, photograph):
    answer = container.invoke(photograph)
    assert answer.status_code == 200, answer.text
    labels = json.loads((container.model / keys.DETECTOR_FILE).read_text())["labels"]
    assert labels[answer.json()["prediction"][0][0]] == LABEL_PERSON
    assert answer.headers["X-Amzn-SageMaker-Custom-Attributes"] == "task=objects;version=1"


def test_it_predicts_with_an_onnx_model(image, base, tmp_path):
    kernel = simulated(tmp_path, TRAINER).weights["kernel"]
    spec = (tmp_path / "run/models" / keys.model_file("toy", 1, keys.SPEC_FILE)).read_bytes()
    graph = write_graph(tmp_path, ["batch", 3], [("MatMul", kernel)])
    (base / "model").mkdir()
    for name, body in {
        keys.SPEC_FILE: spec,
        **make_served_files(graph, TaskSpec.model_validate_json(spec), None),
    }.items():
        (base / "model" / name).write_bytes(body)
    with start_container(image, base, "toy") as container:
        answer = requests.post(f"{container.url}/invocations", json={"instances": X.tolist()}, timeout=60)
    assert answer.status_code == 200, answer.text
    found = [one["probabilities"]["yes"] for one in answer.json()["predictions"]]
    np.testing.assert_allclose(found, 1 / (1 + np.exp(X @ kernel @ [1, -1])), atol=1e-6)


def test_it_is_not_root_and_cannot_write_to_its_folders(image, container):
    assert 0 not in psutil.Process(container.process.pid).uids()
    for folder in (image.workdir, image.root / "venv", image.variables["HOME"], container.model):
        assert "PermissionError" in image.run("-c", "import sys; open(sys.argv[1], 'w')", Path(folder, "new")).stderr


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux lists the files that a process has mapped")
def test_nothing_of_the_checkout_or_of_tensorflow_is_in_it(image, container, photograph):
    container.invoke(photograph)
    maps = Path(f"/proc/{container.process.pid}/maps").read_text()
    assert str(ROOT / "edgetrain") not in maps
    assert "tensorflow" not in maps.replace("_pywrap_tensorflow_lite", "")
    assert not (image.workdir / "edgetrain" / "tasks").exists()


def test_it_can_read_a_table(image):
    program = (
        "from pathlib import Path; from edgetrain.inputs.tables.reading import Reading, read_table; "
        "import edgetrain.inputs.tables.dates;"
        "print(read_table(Path('body'), Reading(), b'Heat;Line\\n81,5;B\\n').names)"
    )
    done = image.run("-c", program)
    assert done.stdout == "('Heat', 'Line')\n", done.stderr


def test_what_is_under_way_is_answered_before_it_ends(container, photograph):
    """SageMaker and Docker send SIGTERM."""
    head = (
        "POST /invocations HTTP/1.1\r\nHost: model\r\nContent-Type: image/jpeg\r\n"
        f"Content-Length: {len(photograph)}\r\n"
    )
    with ExitStack() as stack:
        address = LOOPBACK, urlsplit(container.url).port
        callers = [stack.enter_context(socket.create_connection(address, timeout=60)) for _ in range(8)]
        for caller in callers:  # `100 Continue` shows that the server has begun with a request
            caller.sendall(f"{head}Expect: 100-continue\r\n\r\n".encode())
            assert caller.recv(100).startswith(b"HTTP/1.1 100 ")
        container.process.send_signal(signal.SIGTERM)
        for caller in callers:
            caller.sendall(photograph)
        answers = [caller.recv(100_000)[:12] for caller in callers]
    output, _ = container.process.communicate(timeout=30)
    assert container.process.returncode == 0
    assert answers == [b"HTTP/1.1 200"] * len(callers)
    lines = [json.loads(line) for line in output.splitlines() if line.startswith("{")]
    assert [lines[at]["event"] for at in (0, 1, -1)] == ["loaded", "ready", "stopped"]
    assert sum(line["event"] == "invocation" for line in lines) == len(callers)


@pytest.mark.parametrize(
    ("variables", "code", "word"),
    [
        ({"EDGETRAIN_TASK": ""}, 2, "EDGETRAIN_TASK"),
        ({"EDGETRAIN_TASK": "objects"}, 1, "detector.json"),
        (
            {
                "EDGETRAIN_TASK": "objects",
                "MODELS_BUCKET": "nowhere",
                "AWS_REGION": "us-east-1",
                "AWS_ACCESS_KEY_ID": "anybody",
                "AWS_SECRET_ACCESS_KEY": "anything",
                "AWS_ENDPOINT_URL": f"http://{LOOPBACK}:9",
            },
            1,
            "served.json",
        ),
    ],
)
def test_it_does_not_start_without_a_model(image, base, variables, code, word):
    """The program must not start, especially if the version is unknown."""
    done = image.run(*image.command[1:], SAGEMAKER_BASE_DIR=str(base), **variables)
    assert done.returncode == code, done.stdout + done.stderr
    assert word in json.loads(done.stdout.splitlines()[-1])["error"]
