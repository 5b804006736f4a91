"""The deployed layers: their content, and that the handlers need nothing else."""

import json
import os
import re
import subprocess
import sys
import zipfile
from collections.abc import Iterator, Sequence
from importlib.util import cache_from_source, find_spec
from pathlib import Path

import pytest

from edgetrain import limits
from edgetrain.deployment.constructs.layers import EXTRA_DEPENDENCIES, EXTRA_DESCRIPTIONS
from edgetrain.deployment.packaging.archive import unpacked_bytes
from edgetrain.deployment.packaging.layers import LayerArchives, build_layers
from edgetrain.deployment.targets import host_target
from edgetrain.federated.privacy.accounting import _compute_cohort_epsilon, _compute_sampled_epsilon
from stacks.project import PROJECT
from tests.helpers.project import API_PACKAGES, find_handler

#: Packages in Lambda's Python runtime.
OF_THE_RUNTIME = ("boto3", "botocore", "s3transfer", "dateutil", "urllib3")
#: No function has both of these layers.
WITH_PILLOW = ("pictures", "site")
OF_A_SITE = ("dependencies", *EXTRA_DEPENDENCIES["site"], "site", "code")
#: Functions that load a predictor, or describe or count a version's columns.
WITH_COLUMNS = (
    "prediction_files",
    "evaluate_model",
    "promote_result",
    "register_model",
    "score_model",
    "write_training_report",
)
HANDLERS = sorted(path.parent.name for path in (PROJECT / "lambdas").glob("*/*/handler.py"))
#: Imports each requested handler in a fork, as Lambda does in a new process,
#: and prints the origin of every module, or the error.
IMPORT = """
import json, os, sys, traceback
sys.path[:0] = sys.argv[1:]
import boto3, pydantic  # every function needs them
for line in sys.stdin:
    folder = json.loads(line)
    if os.fork():
        os.wait()
        continue
    sys.path.insert(0, folder)
    os.environ["POWERTOOLS_SERVICE_NAME"] = os.path.basename(folder)
    try:
        import handler
        assert callable(handler.handler)
        if "edgetrain.models.runtime.training_program" in sys.modules:
            from ai_edge_litert.interpreter import Interpreter  # which the first program loads
        files = {name: getattr(module, "__file__", None) for name, module in sys.modules.items()}
        answer = {name: file for name, file in files.items() if file}
    except BaseException:
        answer = traceback.format_exc()
    print(json.dumps(answer), flush=True)
    os._exit(0)
"""
#: Packages that functions import from the layers, in addition to our code and pydantic. Other functions import none.
PACKAGES_OF = {
    **dict.fromkeys(("rounds", "aggregate_tile", "close_round", "publish_model"), ("numpy", "safetensors")),
    "sites": ("numpy", "safetensors"),
    "site_courier": ("numpy", "cryptography"),
    "site_train": ("numpy", "safetensors", "ai_edge_litert", "cryptography"),
    "prediction_files": ("numpy",),
    "write_training_report": ("numpy",),
    "reserve_privacy": ("numpy",),
    "register_model": ("numpy",),
    "keep_masks": ("numpy", "safetensors", "cryptography"),
    **dict.fromkeys(
        ("train_client", "evaluate_model", "score_model", "promote_result", "control"),
        ("numpy", "safetensors", "ai_edge_litert"),
    ),
    **dict.fromkeys(("predictions", "feedback", "devices"), ("numpy", "PIL")),
    **dict.fromkeys(("public", "authorise_device", "roll_out_model", "fleet"), ("cryptography",)),
    "migrate": ("cryptography",),
}
#: Processes images with only the layers: a rotated JPEG, a transparent PNG, different colour modes, a GIF,
#: a random view.
IMAGES = """
import io, sys
sys.path[:0] = sys.argv[1:]
from PIL import Image
from edgetrain.inputs.images.decoding import media_type, shrink
from edgetrain.errors import PictureInvalid
def written(image, kind, **settings):
    file = io.BytesIO()
    image.save(file, kind, **settings)
    return file.getvalue()
exif = Image.Exif()
exif[0x0112] = 6
turned = written(Image.new("RGB", (2000, 3000), "teal"), "JPEG", exif=exif, progressive=True)
for kind, body in (("JPEG", turned), ("PNG", written(Image.new("LA", (800, 600), (7, 9)), "PNG"))):
    small = Image.open(io.BytesIO(shrink(body).body))
    small.load()
    print(kind, *small.size)
try:
    shrink(written(Image.new("P", (9, 9)), "GIF"))
except PictureInvalid:
    print("refused")
import numpy as np
from edgetrain.models.detection.views import STRONG, Views
views = Views(np.zeros((1, 32, 32, 3), np.uint8), np.full((1, 2, 6), -1.0), STRONG)
print("view", views.of(0, np.random.default_rng(0)).image.min())
"""
#: Reads a site's data in each format that needs a library, with only the layers.
SITE = """
import json, pathlib, shutil, sys
sys.path.insert(0, sys.argv[1])
from ai_edge_litert.interpreter import Interpreter
from PIL import Image
import cryptography.hazmat.primitives.asymmetric.x25519, pycocotools.cocoeval
import edgetrain.federated.masking, edgetrain.models.runtime.metrics.tallies, edgetrain.models.runtime.updates
import edgetrain.clients.site.mirror
from edgetrain.contracts import SiteData, TaskSpec
from edgetrain.clients.shared.data import read_examples
from edgetrain.inputs.tables.reading import Reading, read_table
def count(name, shape, steps=(), **more):
    spec = TaskSpec(
        task="t", title="T", model="m", program_batch=1, x={"name": "x", "shape": shape}, y=[{"name": "y", "shape": steps}], weights=[],
        labels=["cat", "dog"], client={}, **{"loss": "softmax_cross_entropy", **more},
    )
    print(name, len(read_examples(pathlib.Path(name), spec, "north", SiteData(test_share=0)).x))
def write(name, text=None):
    pathlib.Path(name).parent.mkdir(parents=True, exist_ok=True)
    Image.new("RGB", (40, 30), "teal").save(name) if text is None else pathlib.Path(name).write_text(text)
for ending in ("jpg", "png", "webp", "avif", "tiff"):
    write(f"images/cat/a.{ending}")
count("images", (8, 8, 3))
for name in "ab":
    write(f"coco/{name}.jpg"), write(f"yolo/{name}.jpg"), write(f"yolo/{name}.txt", "1 0.5 0.5 0.2 0.2")
write("yolo/data.yaml", "names: [cat, dog]")
images = [{"id": at, "file_name": f"{name}.jpg", "width": 40, "height": 30} for at, name in enumerate("ab")]
boxes = [{"id": 1, "image_id": 0, "category_id": 1, "bbox": [2, 2, 9, 9]}]
write("coco/boxes.json", json.dumps({"images": images, "annotations": boxes, "categories": [{"id": 1, "name": "dog"}]}))
for name in ("coco", "yolo"):
    count(name, (8, 8, 3), (4, 6), loss="centres")
write("dates/a.csv", "day,label\\n1 Mar 2024,cat\\n2 Mar 2024,dog\\n3 Mar 2024,dog\\n")
columns = {"columns": [{"kind": "date", "name": "day", "parts": ["weekday"]}], "missing": []}
count("dates", (2,), input_spec={"columns": columns})
from edgetrain.tables import Columns, Text, Tokenizer
model = {"type": "WordPiece", "vocab": {"?": 0, "good": 1, "day": 2}, "unk_token": "?", "continuing_subword_prefix": "##", "max_input_chars_per_word": 9}
tokenizer = Tokenizer(json.dumps({"version": "1.0", "added_tokens": [], "pre_tokenizer": {"type": "Whitespace"}, "model": model}), 4)
write("texts.csv", "text,label\\ngood bad day,cat\\n")
print("tokens", *Columns(Text("text", 0), tokenizer=tokenizer).encode(read_table(pathlib.Path("texts.csv"), Reading()))[0])
print("workbook", len(read_table(pathlib.Path(sys.argv[2]), Reading())) > 0)
"""  # noqa: E501


@pytest.fixture(scope="module")
def archives() -> LayerArchives:
    return build_layers(host_target(), PROJECT)


@pytest.fixture(scope="module")
def opt(archives: LayerArchives, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Unpack the layers into one folder, as Lambda does."""
    folder = tmp_path_factory.mktemp("opt")
    unpack(archives, [name for name in vars(archives) if name != "site"], folder)
    return folder


def unpack(archives: LayerArchives, layers: Sequence[str], folder: Path) -> None:
    for layer in layers:
        with zipfile.ZipFile(getattr(archives, layer)) as file:
            file.extractall(folder)


@pytest.fixture(scope="module")
def runtime(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Return a folder with only boto3 from this environment."""
    folder = tmp_path_factory.mktemp("runtime")
    for name in OF_THE_RUNTIME:
        spec = find_spec(name)
        assert spec is not None
        assert spec.origin is not None
        (folder / name).symlink_to(Path(spec.origin).parent)
    return folder


@pytest.mark.parametrize("pillow", WITH_PILLOW)
def test_no_file_is_in_two_layers_of_a_function(archives: LayerArchives, pillow: str) -> None:
    names: list[str] = []
    for archive in (archive for name, archive in vars(archives).items() if name == pillow or name not in WITH_PILLOW):
        with zipfile.ZipFile(archive) as file:
            names += file.namelist()
    assert len(names) == len(set(names))
    assert all(name.startswith("python/") for name in names)


def test_the_layers_fit_with_room_to_spare(archives: LayerArchives) -> None:
    extra = {name: unpacked_bytes(getattr(archives, name)) for name in EXTRA_DESCRIPTIONS}
    accounting = extra.pop("accounting")  # SciPy: these functions have at most the runtime with it
    del extra["site"]
    assert sum(unpacked_bytes(getattr(archives, name)) for name in OF_A_SITE) < limits.LAMBDA_UNPACKED_BYTES * 2 // 3
    of_all = unpacked_bytes(archives.dependencies) + unpacked_bytes(archives.code)
    assert of_all + sum(extra.values()) < limits.LAMBDA_UNPACKED_BYTES // 2
    assert of_all + accounting < limits.LAMBDA_UNPACKED_BYTES * 4 // 5
    assert of_all + accounting + extra["runtime"] < limits.LAMBDA_UNPACKED_BYTES * 9 // 10
    largest = (archives.dependencies, archives.code, archives.accounting)
    without_bytecode = sum(
        size for archive in largest for name, size in sizes(archive).items() if "__pycache__" not in name
    )
    assert without_bytecode < limits.LAMBDA_UNPACKED_BYTES * 2 // 3


def sizes(archive: Path) -> dict[str, int]:
    with zipfile.ZipFile(archive) as file:
        return {info.filename: info.file_size for info in file.infolist()}


def test_every_module_has_its_bytecode(archives: LayerArchives) -> None:
    for archive in vars(archives).values():
        names = sizes(archive)
        expected = {cache_from_source(name) for name in names if name.endswith(".py")}
        assert expected == {name for name in names if name.endswith(".pyc")} != set()


def test_the_code_layer_has_one_engine_and_nothing_for_operators(archives: LayerArchives) -> None:
    names = [name.removeprefix("python/") for name in sizes(archives.code)]
    assert len([name for name in names if "/libraries/engine-" in name]) == 1
    for_operators = (
        "edgetrain/cli/",
        *(f"edgetrain/{name}/" for name in API_PACKAGES),
        "edgetrain/deployment/constructs/",
        "edgetrain/deployment/packaging/",
    )
    assert [name for name in names if name.startswith(for_operators)] == []


def test_the_code_layer_has_just_the_modules_of_a_device_that_functions_import(archives: LayerArchives) -> None:
    with zipfile.ZipFile(archives.code) as layer:
        sources = {name: layer.read(name).decode() for name in layer.namelist() if name.endswith(".py")}
    # Only a site on a server runs this loop.
    del sources["python/edgetrain/clients/site/serving.py"]
    statement = re.compile(r"^ *from edgetrain\.clients\.device(?:\.| import )(\w+)", re.MULTILINE)
    imported = {module for source in sources.values() for module in statement.findall(source)}
    present = {Path(name).stem for name in sources if "/clients/device/" in name}
    assert present == {"__init__", *imported}


@pytest.fixture(scope="module")
def importer(opt: Path, runtime: Path) -> Iterator[subprocess.Popen[str]]:
    """Start the program `IMPORT` with only the layers and boto3, and the variables of all functions."""
    stores = dict.fromkeys(("DATA_BUCKET", "RUNS_BUCKET", "MODELS_BUCKET", "LEDGER_TABLE", "SIGN_IN_URL"), "x")
    stores |= {
        "ENDPOINTS": '{"objects": "x"}',
        "SHARED_ENDPOINT": "x",
        "FIRST_VERSIONS": '{"objects": 1}',
        "FIRST_LABELS": "[]",
        "PICTURES_BUCKET": "x",
        "CLIENT_ROLE_ARN": "x",
        "DEVICE_AUDIENCE": "x",
        "PUBLISHER_KEY": "x",
        "OPERATOR_ACCOUNT": "x",
        "API_URL": "x",
        "API_ROLLOUTS": "yes",
        "PROMOTION_ARN": "arn:aws:states:us-east-1:123456789012:stateMachine:promotion",
        "STATE_MACHINE_ARN": "x",
        "NOISE_ROLE_ARN": "x",
        "KEEPER_TABLE": "x",
        "KEEPER_KEY": "x",
        "AWS_LAMBDA_FUNCTION_NAME": "x",
        "SITE_BUCKET": "x",
        "STATE_MACHINE": "x",
        "WAKES_PER_DAY": "1",
    }
    stores |= dict.fromkeys(("TRAINING_IMAGE", "TRAINING_ROLE_ARN", "TRAINING_INSTANCE_TYPE", "TRAINING_GPUS"), "x")
    stores["TRAINING_TAGS"] = "{}"
    with subprocess.Popen(
        # -I -S: neither this environment's packages nor the checkout are on the path.
        [sys.executable, "-I", "-S", "-c", IMPORT, str(opt / "python"), str(runtime)],
        env={"PATH": os.defpath, "AWS_DEFAULT_REGION": "eu-central-1", **stores},
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
    ) as program:
        yield program


@pytest.mark.parametrize("folder", HANDLERS)
def test_a_handler_needs_only_its_layers_and_boto3(opt: Path, importer: subprocess.Popen[str], folder: str) -> None:
    assert importer.stdin is not None
    assert importer.stdout is not None
    importer.stdin.write(json.dumps(str(find_handler(folder).parent)) + "\n")
    importer.stdin.flush()
    files: dict[str, str] = json.loads(importer.stdout.readline())
    assert isinstance(files, dict), files
    assert not {"tensorflow", "keras", "moto", "aws_cdk"} & {name.split(".")[0] for name in files}
    of_layers = {"edgetrain", "pydantic", *PACKAGES_OF.get(folder, ())}
    for name in of_layers:
        assert files[name].startswith(str(opt / "python")), name
    heavy = {"ai_edge_litert", "numpy", "safetensors", "PIL", "cryptography"}
    if "edgetrain.clients.site" not in files:
        readers = {f"edgetrain.{name}" for name in ("datasets", "clients", "inputs.tables.columns", "tasks")} & set(
            files
        )
        assert readers == ({"edgetrain.inputs.tables.columns"} if folder in WITH_COLUMNS else set())
    assert heavy & set(files) == heavy & of_layers, "what a function does not need is not imported when it starts"


def test_the_images_layer_supports_the_accepted_formats(opt: Path) -> None:
    """Some libraries are missing in the smaller layer. No supported file needs them."""
    done = subprocess.run(
        [sys.executable, "-I", "-S", "-c", IMAGES, str(opt / "python")], capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stderr
    assert done.stdout.split() == ["JPEG", "1024", "683", "PNG", "800", "600", "refused", "view", "0"]


def test_the_accounting_layer_computes_what_the_whole_packages_do(opt: Path) -> None:
    """The layer lacks parts of SciPy, which imports some of its modules only when they are used."""
    arguments = (((1.1, 0.1, 20),), 1e-5)
    for compute in (_compute_cohort_epsilon, _compute_sampled_epsilon):
        program = f"from {compute.__module__} import {compute.__name__} as compute; print(compute(*{arguments}))"
        printed = subprocess.check_output([sys.executable, "-E", "-S", "-B", "-c", program], cwd=opt / "python")
        assert float(printed) == pytest.approx(compute(*arguments))


def test_a_site_reads_its_data_with_five_layers(archives: LayerArchives, tmp_path: Path) -> None:
    assert len(OF_A_SITE) == 5
    unpack(archives, OF_A_SITE, tmp_path / "opt")
    workbook = PROJECT / "tests" / "unit" / "inputs" / "tables" / "porch.xls"
    command = [sys.executable, "-I", "-S", "-c", SITE, str(tmp_path / "opt" / "python"), str(workbook)]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    assert done.stdout.splitlines() == [
        "images 5",
        "coco 2",
        "yolo 2",
        "dates 3",
        "tokens 1.0 0.0 2.0 -1.0",
        "workbook True",
    ]


def test_a_site_speaks_with_only_the_layer_for_signatures(
    archives: LayerArchives, runtime: Path, tmp_path: Path
) -> None:
    unpack(archives, ("dependencies", "signatures", "code"), tmp_path)
    modules = (
        "clients.device.api",
        "clients.device.identity",
        "clients.device.http",
        "clients.shared.data",
        "clients.site.mirror",
        "models.runtime.metrics.tallies",
    )
    program = f"import sys; sys.path[:0] = sys.argv[1:]; import {', '.join(f'edgetrain.{name}' for name in modules)}"
    command = [sys.executable, "-I", "-S", "-c", program, str(tmp_path / "python"), str(runtime)]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
