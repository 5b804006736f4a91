"""Execute the Dockerfile's steps for `serve` in a new virtual environment and a separate folder.

This checks that the locked packages install with their hashes, that the copied files are sufficient for the program, and that the entry
point starts, responds and ends as SageMaker requires. It does not check the base image (its Python, C library and CA certificates), the
container's Linux user, or `docker build` itself with its caches and its platform.
"""

import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import venv
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import urlsplit

import pytest
import requests

from edgetrain import keys
from edgetrain.deployment.packaging.contexts import DOCKERFILE
from edgetrain.support.archives import unpack
from localcloud.place import LOOPBACK
from localcloud.sagemaker.container import free_port
from localcloud.sagemaker.dockerfile import entry_point, environment, stages
from localcloud.tests.helpers.waiting import eventually
from stacks.packaging.serving import build_image_context, build_serving
from tests.helpers.cloud.served import LABEL_PERSON
from tests.helpers.project import ROOT

pytestmark = pytest.mark.slow

TARGET = "serve"


@dataclass(frozen=True)
class Image:
    """The result of the steps: `root` corresponds to the container's `/`, with the Python of a virtual environment."""

    root: Path
    workdir: Path
    variables: dict[str, str]
    command: list[str]


@pytest.fixture(scope="module")
def image(tmp_path_factory: pytest.TempPathFactory) -> Image:
    root = tmp_path_factory.mktemp("image")
    context = build_image_context(root / "contexts")
    stage = stages((context / DOCKERFILE).read_text())[TARGET]
    (workdir,) = (root / instruction.text.lstrip("/") for instruction in stage if instruction.word == "WORKDIR")
    workdir.mkdir(parents=True)
    venv.create(root / "venv", with_pip=True)
    kept = {name: value for name, value in os.environ.items() if not name.startswith(("PYTHON", "AWS_", "VIRTUAL_ENV"))}
    path = os.pathsep.join([str(root / "venv" / "bin"), os.environ["PATH"]])
    # pip would spend most of its time compiling modules that the program never imports.
    variables = {**kept, "PATH": path, "PIP_COMPILE": "false", **environment(stage)}
    for step in stage:
        if step.word == "COPY":
            copy(context, workdir, step.arguments)
        elif step.word == "RUN":
            done = subprocess.run(
                ["/bin/sh", "-c", step.text], cwd=workdir, env=variables, capture_output=True, text=True, check=False
            )
            assert done.returncode == 0, f"{step.text}: {done.stdout}{done.stderr}"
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
def container(image: Image, tmp_path: Path) -> Iterator[Container]:
    base, port = tmp_path / "ml", free_port()
    unpack(build_serving(["objects"]).first_models["objects"].archive.read_bytes(), base / "model")
    fields = {"EDGETRAIN_TASK": "objects", "SAGEMAKER_BIND_TO_PORT": str(port), "SERVE_HOST": LOOPBACK}
    process = subprocess.Popen(
        image.command,
        cwd=image.workdir,
        env={**image.variables, **fields, "SAGEMAKER_BASE_DIR": str(base)},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )
    made = Container(process, f"http://{LOOPBACK}:{port}", base / "model")
    try:
        eventually(lambda: made.ping() or process.poll() is not None, "it answers, or has ended")
        assert process.poll() is None, process.communicate()[0]
        yield made
    finally:
        process.kill()
        process.communicate()


def test_it_finds_a_person(container, photograph):
    answer = container.invoke(photograph)
    assert answer.status_code == 200, answer.text
    labels = json.loads((container.model / keys.DETECTOR_FILE).read_text())["labels"]
    assert labels[answer.json()["prediction"][0][0]] == LABEL_PERSON
    assert answer.headers["X-Amzn-SageMaker-Custom-Attributes"] == "task=objects;version=1"


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux lists the files that a process has mapped")
def test_nothing_of_the_checkout_or_of_tensorflow_is_in_it(image, container, photograph):
    container.invoke(photograph)
    maps = Path(f"/proc/{container.process.pid}/maps").read_text()
    assert str(ROOT / "edgetrain") not in maps
    assert "tensorflow" not in maps.replace("_pywrap_tensorflow_lite", "")
    assert not (image.workdir / "edgetrain" / "local").exists()


def test_it_can_read_a_table(image):
    program = (
        "from pathlib import Path; from edgetrain.tables.reading import Reading, read_table; import edgetrain.tables.dates;"
        "print(read_table(Path('body'), Reading(), b'Heat;Line\\n81,5;B\\n').names)"
    )
    done = subprocess.run(
        [image.command[0], "-c", program],
        cwd=image.workdir,
        env=image.variables,
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.stdout == "('Heat', 'Line')\n", done.stderr


def test_what_is_under_way_is_answered_before_it_ends(container, photograph):
    """SageMaker and Docker send SIGTERM."""
    head = f"POST /invocations HTTP/1.1\r\nHost: model\r\nContent-Type: image/jpeg\r\nContent-Length: {len(photograph)}\r\n"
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
def test_it_does_not_start_without_a_model(image, tmp_path, variables, code, word):
    """The program must not start, especially if the version is unknown."""
    done = subprocess.run(
        image.command,
        cwd=image.workdir,
        env={**image.variables, "SAGEMAKER_BASE_DIR": str(tmp_path), **variables},
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )
    assert done.returncode == code, done.stdout + done.stderr
    assert word in json.loads(done.stdout.splitlines()[-1])["error"]
