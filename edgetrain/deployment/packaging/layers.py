"""Build the functions' layers, each as a zip file in a cache whose keys depend on the sources.

- `dependencies` is for every handler: NumPy, pydantic, safetensors, chardet and Powertools. Lambda brings boto3.
- `runtime` has LiteRT and COCO's metrics, for training and evaluation.
- `pictures` has Pillow.
- `signatures` has cryptography, for devices' keys and tokens.
- `accounting` has dp-accounting with SciPy, for private runs.
- `site` reads an owner's files at a site.
- `code` is the part of `edgetrain` that runs in Lambda, with its engine in C.

All except `code` are made by unpacking the wheels of a lock file in `requirements/`. Lambda limits the total size of a
function's layers, so files that no import needs are dropped; the lists below name them. Each layer gets the bytecode of
its modules.

The CDK application and the constructs call `build_layers` while they are synthesised. A *target* is the functions'
platform: `aws`, or `host` for the embedded cloud on this machine. In the patterns below, `*` also matches slashes.
"""

import hashlib
import re
import sys
import sysconfig
import tempfile
from collections.abc import Iterable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from fnmatch import fnmatchcase, translate
from pathlib import Path
from typing import Final

from edgetrain.common.application import artifacts
from edgetrain.common.application.sources import read_files
from edgetrain.deployment.packaging.archive import digest, write_zip
from edgetrain.deployment.packaging.bytecode import find_compiler, missing_compiler, with_bytecode
from edgetrain.deployment.packaging.engine import read_engine
from edgetrain.deployment.packaging.wheels import LayerBuildFailed, install
from edgetrain.deployment.step_marks import write_step
from edgetrain.deployment.targets import Target

#: The folder of the layers, in an application's folder.
CACHE: Final = Path("build", "layers")
#: The folder in a layer where Lambda's Python looks for packages.
SITE: Final = "python/"
#: A target -> the level of compression of its layers. zlib's default, 6, takes twice as long as 4, and saves 4% of the
#: upload. A layer for `host` is never uploaded, so it gets the quickest level.
LEVELS: Final = {"aws": 4, "host": 1}

#: Pillow's modules for AVIF and WebP, and the libraries that only they load. Only sites read these formats.
IMAGE_FORMATS: Final = (
    *("PIL/_avif.*", "PIL/_webp.*"),
    *("pillow.libs/libavif-*", "pillow.libs/libwebpdemux-*", "pillow.libs/libwebpmux-*"),
)
#: The folders in `aws_lambda_powertools/utilities` that no function imports.
UNUSED_POWERTOOLS: Final = (
    *("auth_alpha", "batch", "circuit_breaker", "data_masking", "feature_flags"),
    *("idempotency", "kafka", "parser", "streaming"),
)
#: The packages in `scipy` that neither dp-accounting nor the rest of SciPy imports.
UNUSED_SCIPY: Final = ("cluster", "datasets", "fftpack", "io", "odr", "special/_precompute")
#: Files that no import needs. Licences are kept, and so is WHEEL, which names the platform tags.
DROPPED: Final = (
    ".lock",  # a leftover of uv
    *("bin/*", "*/__pycache__/*", "*.pyc", "*.pyi", "*/tests/*", "*/test/*", "*.a", "*.h", "*.pxd"),
    *("*.dist-info/RECORD", "*.dist-info/INSTALLER", "*.dist-info/REQUESTED", "*.dist-info/direct_url.json"),
    *("*.dist-info/sboms/*", "*.dist-info/entry_points.txt"),
    *("numpy/distutils/*", "numpy/f2py/*", "numpy/polynomial/*", "numpy/_pyinstaller/*"),
    *("numpy/random/lib/*", "numpy/random/_examples/*", "numpy/doc/*"),
    # Only NumPy's own tests load these. `_multiarray_tests` stays, because importing NumPy loads it.
    *("numpy/conftest.py", "numpy/_core/_simd.*", "numpy/_core/_umath_tests.*", "numpy/_core/_rational_tests.*"),
    *("numpy/_core/_operand_flag_tests.*", "numpy/_core/_struct_ufunc_tests.*"),
    # These two make bindings from C declarations. Ready-made bindings load only `_cffi_backend`, which stays.
    *("cffi/*", "pycparser/*"),
    *("pydantic/v1/*", "pydantic/mypy.py"),  # its first version, and its plugin for mypy
    "aws_lambda_powertools/event_handler/openapi/swagger_ui/*",
    *(f"aws_lambda_powertools/utilities/{part}/*" for part in UNUSED_POWERTOOLS),
    *(f"scipy/{part}/*" for part in UNUSED_SCIPY),
    *("dp_accounting/*_test.py", "absl/testing/*"),
    *IMAGE_FORMATS,
    # Pillow's modules for fonts, colour profiles and windows, and the libraries that only they load.
    *("PIL/_imagingft.*", "PIL/_imagingcms.*", "PIL/_imagingtk.*"),
    *("PIL/ImageCms.py", "PIL/ImageTk.py", "PIL/ImageQt.py", "PIL/ImageWin.py"),
    *("pillow.libs/libfreetype-*", "pillow.libs/libharfbuzz-*", "pillow.libs/libpng16-*"),
    *("pillow.libs/libbrotli*", "pillow.libs/liblcms2-*"),
)
#: The part of ai-edge-litert's 200 MB that its interpreter loads, and the metrics for detectors.
#: The rest is compilers, accelerators, vendors' tools.
RUNTIME_PARTS: Final = (
    "ai_edge_litert/__init__.py",
    "ai_edge_litert/interpreter.py",
    "ai_edge_litert/metrics_interface.py",
    "ai_edge_litert/metrics_portable.py",
    "ai_edge_litert/_pywrap_litert_interpreter_wrapper.so",
    "ai_edge_litert/_pywrap_tensorflow_lite_metrics_wrapper.so",
    "ai_edge_litert/libpywrap_litert_common.*",  # .so, or .dylib on macOS
    *("ai_edge_litert/schema_py_generated.py", "flatbuffers/*"),  # they write the model.tflite of trees
    "pycocotools/*",
    "*.dist-info/*",
)
#: The privacy accounting, and the parts of NumPy that SciPy loads and `dependencies` lacks.
ACCOUNTING_PARTS: Final = (
    *("absl/*", "attr/*", "attrs/*", "dp_accounting/*", "scipy/*", "tree/*", "wrapt/*"),
    # The first pattern takes the metadata of all packages except NumPy, which `dependencies` has.
    *("[!n]*.dist-info/*", "numpy/f2py/*", "numpy/polynomial/*"),
)
#: Layer -> the patterns of its files, if it does not have whole wheels. Each pattern has to match a file.
PARTS: Final = {"runtime": RUNTIME_PARTS, "accounting": ACCOUNTING_PARTS}
#: Layer -> further patterns of its files, which need not match. They are kept even if `DROPPED` has the same pattern.
#: On macOS, SciPy's libraries are inside the package, so there is no `scipy.libs`.
SPARED: Final = {"accounting": ("scipy.libs/*",), "site": IMAGE_FORMATS}
#: The layers of wheels -> whether `requirements/lock.py` also locks the packages that these wheels require. LiteRT
#: needs those only for its tools. For `accounting` and `site`, the needed ones are listed individually, because other
#: layers already have NumPy and cffi.
WHEEL_LAYERS: Final = {
    "dependencies": True,
    "runtime": False,
    "pictures": True,
    "signatures": True,
    "accounting": False,
    "site": False,
}


@dataclass(frozen=True, kw_only=True)
class LayerArchives:
    """The zip files of one target's layers."""

    dependencies: Path
    runtime: Path
    pictures: Path
    signatures: Path
    accounting: Path
    site: Path
    code: Path


def build_layers(target: Target, application: Path, cache: Path | None = None) -> LayerArchives:
    """Return the zip files of all layers, after building those that are not in the cache.

    Args:
        target: The Python version and the platform of the functions.
        application: The application's folder, which has the lock files.
        cache: The folder of the zip files. Default: `CACHE` in the application's folder.

    Raises:
        LayerBuildFailed: the locked wheels could not be downloaded.
        BuildFailed: a part of `edgetrain` is missing.
    """
    cache = cache or application / CACHE
    if find_compiler(target.python) is None:
        sys.stderr.write(f"edgetrain: {': '.join(missing_compiler(target.python))}\n")
    with ThreadPoolExecutor(len(WHEEL_LAYERS) + 1) as pool:
        code = pool.submit(_code_layer, application, target, cache)
        wheels = pool.map(lambda layer: _wheel_layer(layer, application, target, cache), WHEEL_LAYERS)
        return LayerArchives(**dict(zip(WHEEL_LAYERS, wheels, strict=True)), code=code.result())


def lock_file(application: Path, layer: str) -> Path:
    """Return the lock file of a layer of wheels."""
    return application / "requirements" / f"layer-{layer}.lock"


def slim(names: Iterable[str], keep: tuple[str, ...]) -> Iterator[str]:
    """Return the file names that match a pattern of `keep`, and none of `DROPPED`.

    A pattern that is in both lists drops nothing. That is how a layer gets files that the other layers drop.
    """
    wanted = re.compile("|".join(map(translate, keep)))
    dropped = re.compile("|".join(translate(pattern) for pattern in DROPPED if pattern not in keep))
    return (name for name in names if wanted.match(name) and not dropped.match(name))


def kept_files(layer: str, names: Iterable[str]) -> set[str]:
    """Return those files of a layer's wheels that belong in it.

    Raises:
        LayerBuildFailed: the wheels lack one of its parts.
    """
    parts = PARTS.get(layer, ("*",))
    kept = set(slim(names, parts + SPARED.get(layer, ())))
    if absent := [part for part in parts if not any(fnmatchcase(name, part) for name in kept)]:
        raise LayerBuildFailed(f"layer-{layer}.lock: its wheels lack {', '.join(absent)}: see PARTS in {__file__}")
    return kept


def _wheel_layer(layer: str, application: Path, target: Target, cache: Path) -> Path:
    """Return a layer of wheels, from the cache if possible."""
    lock = lock_file(application, layer)
    archive = (
        cache / f"{layer}-{target.name}-{target.architecture}-py{target.python}-{_key(lock.read_bytes(), target)}.zip"
    )
    if archive.exists():
        return archive
    write_step(f"building layer {layer} for {target.name} ({target.architecture}, {target.runtime})")
    with tempfile.TemporaryDirectory(prefix="edgetrain-layer-") as scratch:
        folder = Path(scratch)
        install(lock, target, folder)
        files = _files(folder)
        kept = kept_files(layer, files)
        entries = {SITE + name: path.read_bytes() for name, path in files.items() if name in kept}
    _write_layer(entries, target, archive)
    return archive


def _code_layer(application: Path, target: Target, cache: Path) -> Path:
    """Return the layer with the functions' part of `edgetrain` and the engine, from the cache if possible."""
    files = read_files(application, artifacts.FUNCTIONS) | read_engine(target, application)
    entries = {SITE + name: body for name, body in files.items()}
    archive = cache / f"code-{_key(digest(entries).encode(), target)}.zip"
    if not archive.exists():
        _write_layer(entries, target, archive)
    return archive


def _write_layer(entries: Mapping[str, bytes], target: Target, archive: Path) -> None:
    """Write a layer's zip file from `entries`, its files by path, and add their bytecode."""
    write_zip(with_bytecode(entries, find_compiler(target.python)), archive, LEVELS[target.name])


def _files(folder: Path) -> Mapping[str, Path]:
    """Return all files below a folder, by their relative paths."""
    return {path.relative_to(folder).as_posix(): path for path in folder.rglob("*") if path.is_file()}


def _key(content: bytes, target: Target) -> str:
    """Return a hash of everything that determines a layer.

    That is `content` (its lock file, or the digest of its sources), the target, the version of the Python that compiles
    it, and the source files in this folder, so that a change of the lists above builds the layers again.
    """
    machine = sysconfig.get_platform() if target.name == "host" else ""
    compiler = find_compiler(target.python)
    total = hashlib.sha256(repr((target, machine, compiler and compiler.version)).encode() + content)
    for source in sorted(Path(__file__).parent.glob("*.py")):
        total.update(source.read_bytes())
    return total.hexdigest()[:16]
