"""Only `whole_files.py` and `whole_folders.py` write a user's files.

Any other module that writes has to give its reason here.
"""

import ast
import re

import pytest

from tests.helpers.project import ROOT

#: Functions and methods that create, fill, move or copy a file, by their last name.
WRITING = re.compile(
    r"write_(text|bytes)|touch|rename|copy(file|tree|2)|(sym|hard)link_to|(make|unpack)_archive|extractall|mk[sd]temp"
    r"|NamedTemporaryFile|save(fig|z|z_compressed|txt|_file|_weights)?|write_out|to_csv"
)
#: These have names that other things have, too.
WRITING_IN_FULL = {"shutil.copy", "shutil.move", "os.replace", "os.link", "os.symlink"}
#: Our own functions, which are checked where they are defined; and one that returns bytes.
NOT_WRITING = {"save", "save_file", "safetensors.numpy.save"}
OPENING = {"open", "fdopen", "FileIO", "ZipFile"}
OTHER_NAMES = {*OPENING, "screenshot", *(name.partition(".")[2] for name in WRITING_IN_FULL)}
WRITING_MODE = re.compile(r"'(?:[wax]|r\+)[bt+]*(?::\w*)?'|.*O_(WRONLY|RDWR|CREAT).*")
#: The reason -> the modules in `edgetrain/`, with their numbers of such calls.
ALLOWED = {
    "they are the implementation": {"common/whole_files.py": 9, "common/whole_folders.py": 4},
    "a cache's checksum shows an unfinished file": {"models/runtime/saved_features.py": 1},
    "the path is one that they have staged": {
        "cli/demos/loop/night_scenes.py": 1,
        "exporting/exports.py": 1,
        "exporting/sources.py": 2,
        "simulation/kept_files.py": 1,
        "owners/site/new_policy.py": 1,
        "tasks/export/half_exports.py": 2,
        "tasks/export/onnx_files.py": 2,
    },
    "the file is in memory, or the call writes none": {
        "cli/demos/photographs.py": 1,
        "clients/device/training.py": 1,
        "clients/shared/side_record.py": 3,
        "clients/shared/subgroups.py": 1,
        "clients/site/answering.py": 1,
        "clients/site/worker.py": 2,
        "common/locks.py": 1,
        "datasets/synthetic/scenes.py": 2,
        "deployment/packaging/archive.py": 1,
        "inputs/images/decoding.py": 1,
        "models/runtime/features.py": 1,
        "importing/side_history.py": 1,
        "sdk/detection/public.py": 1,
        "owners/device/example_files.py": 2,
        "doctor/checks.py": 1,
        "runs/history_plot.py": 1,
        "operating/sites/description_files.py": 1,
        "server/state/central/served_model.py": 1,
    },
    "it renames a backup to delete it": {"deployment/backups.py": 1},
    "it backs up a task file, with its permissions": {"migrations/task_files/defaults.py": 2},
    "it calls the exporter": {"documents/general.py": 1, "sdk/simulation/finishing.py": 3},
    "it renames a device": {
        "cli/commands/devices.py": 1,
        "sdk/fleet/public.py": 1,
        "server/state/fleet/renaming.py": 1,
    },
    "the file is temporary": {
        "cli/browser.py": 1,
        "clients/site/mirror.py": 3,
        "common/archives.py": 2,
        "server/operations/answer_file.py": 1,
        "models/runtime/trainers/own_folder.py": 1,
        "owners/device/adding.py": 4,
        "predicting/answering.py": 1,
        "simulation/local_step.py": 1,
        "simulation/tidying.py": 1,
        "sdk/tasks/updating.py": 1,
        "server/comparison/on_test_set.py": 2,
        "server/rounds/evaluate_version.py": 1,
        "tasks/compiler/converting.py": 3,
    },
    "it is a log that a process appends to": {"cli/background_coco.py": 1, "cli/demos/central_baseline.py": 1},
    "it is a cache, a stamp or an object store": {
        "datasets/public/download.py": 3,
        "deployment/restored_copies.py": 2,
        "deployment/web_bundle.py": 1,
        "models/runtime/native/build.py": 4,
        "storage/folder.py": 6,
    },
    "it is a device's own state, whose tests end the process at each step": {
        "clients/device/answered.py": 1,
        "clients/device/files.py": 2,
        "clients/device/health.py": 1,
        "clients/device/keeping.py": 3,
        "clients/device/ledger.py": 1,
        "clients/device/omitted_limit.py": 1,
        "clients/device/personal_store.py": 1,
        "clients/device/personalising.py": 3,
        "clients/device/releases.py": 2,
        "clients/device/starting.py": 1,
        "clients/device/state.py": 1,
    },
}


def is_write(call: ast.Call) -> bool:
    """Return whether a call looks as if it wrote a file."""
    last = getattr(call.func, "attr", None) or getattr(call.func, "id", "")
    if last not in OTHER_NAMES and not WRITING.fullmatch(last):
        return False
    name = ast.unparse(call.func)
    if name in NOT_WRITING or "BytesIO()" in ast.unparse(call):
        return False
    if last == "screenshot":
        return any(keyword.arg == "path" for keyword in call.keywords)
    if last in OPENING:
        arguments = [*call.args, *(keyword.value for keyword in call.keywords)]
        return any(WRITING_MODE.fullmatch(ast.unparse(argument)) for argument in arguments)
    if last == "replace" and "." in name and len(call.args) == 1 and not call.keywords:  # a path's, not a string's
        return True
    return name in WRITING_IN_FULL or WRITING.fullmatch(last) is not None


def count_writes(source: str) -> int:
    return sum(is_write(node) for node in ast.walk(ast.parse(source)) if isinstance(node, ast.Call))


def test_no_other_module_writes_files() -> None:
    root = ROOT / "edgetrain"
    counts = {file.relative_to(root).as_posix(): count_writes(file.read_text()) for file in root.rglob("*.py")}
    allowed = {module: count for modules in ALLOWED.values() for module, count in modules.items()}
    found = {module: count for module, count in counts.items() if count}
    assert found == allowed, "use `save_file` or `update_folder` for a user's file; or correct ALLOWED"


@pytest.mark.parametrize(
    ("source", "count"),
    [
        ("path.write_text(text); path.open('wb'); open(path, mode='a'); os.open(path, os.O_CREAT | os.O_EXCL)", 4),
        ("shutil.copy(a, b); np.save(path, x); figure.savefig(path); tarfile.open(path, 'w:gz'); a.replace(b)", 5),
        ("save_file(path, text); path.open('rb'); text.replace(a, b); os.open(path, os.O_RDONLY); rows.copy()", 0),
    ],
)
def test_what_counts_as_a_write(source: str, count: int) -> None:
    assert count_writes(source) == count
