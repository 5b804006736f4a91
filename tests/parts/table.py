"""All parts, and the targets of `make` that run them.

Every test is in one part, and the judges' repeats some of `cloud`.
"""

from collections.abc import Collection, Sequence
from dataclasses import replace

from tests.parts.part import Part, all_files


def _integration(names: str) -> tuple[str, ...]:
    return tuple(f"tests/integration/{name}/" for name in names.split())


UNIT = "tests/unit/"
ENGINES = "tests/unit/models/runtime/native/"
TASKS = "tests/unit/tasks/"
SANITIZERS = f"{ENGINES}test_sanitizers.py"
OF_SITES = _integration("sites devices matrix")
OF_API = _integration("api cloud")
OF_CLI = _integration("cli")
LOGIC_SHARDS = 2

QUICK = (
    *(
        Part(f"logic-{i + 1}", (UNIT,), marks=("quick",), without_marks=("tensorflow",), shard=(i, LOGIC_SHARDS))
        for i in range(LOGIC_SHARDS)
    ),
    Part("cloud", ("tests/integration/",), marks=("quick",), without_marks=()),
    Part("templates", ("tests/infrastructure/",), marks=("quick",), without_marks=()),
    Part("keras", (UNIT,), marks=("quick", "tensorflow"), without_marks=()),
    Part("web", program=("-m", "edgetrain.common.application.node", "-C", "web", "npm", "--silent", "test")),
)
#: The tests in tests/judges/ run last, and replay what the others have sent to the session's cloud.
JUDGES = Part(
    "judges",
    (
        *("tests/integration/grants/", "tests/integration/federation/test_receipts.py"),
        *("tests/integration/serving/test_image.py", "tests/judges/"),
    ),
    without_marks=(),
    is_indivisible=True,
)
APPLICATION = (
    Part("e2e", ("tests/e2e/",)),
    Part("integration", ("tests/integration/",), without=(*OF_SITES, *OF_API, *OF_CLI, *JUDGES.tests)),
    Part("engines", (ENGINES,), without=(SANITIZERS,)),
    Part("sanitizers", (SANITIZERS,)),
    Part("unit", (UNIT,), without=(ENGINES, TASKS)),
    Part("fuzz", ("tests/fuzz/",)),
    Part("cli", OF_CLI),
    Part("sites", OF_SITES),
    Part("tasks", (TASKS,)),
    Part("faults", ("tests/faults/",)),
    JUDGES,
    Part("accuracy", ("tests/accuracy/",)),
    Part("api", OF_API),
    Part("infrastructure", ("tests/infrastructure/",)),
)
LOCALCLOUD = tuple(Part(f"localcloud-{kind}", (f"localcloud/tests/{kind}/",)) for kind in ("integration", "unit"))
POSIX = Part("platform-posix", ("tests/platforms/test_posix.py",))
#: Emulated arm64, Firefox and WebKit, in one process and with one cloud. They need further packages of Debian.
CLIENTS = Part("platform-clients", ("tests/platforms/",), without=POSIX.tests)
WALKTHROUGHS = tuple(
    Part(f"walkthrough-{file.partition('/test_')[2].removesuffix('.py')}", (file,))
    for file in all_files()
    if file.startswith("tests/walkthroughs/")
)
PARTS = {part.name: part for part in (*APPLICATION, *LOCALCLOUD, CLIENTS, POSIX, *WALKTHROUGHS, *QUICK)}
#: The target that chooses among its parts' files, by what has changed.
CHANGED = "test-changed"
#: The target that records the costs of the other targets on its command line, or else of some files.
RECORD = "record-costs"
TARGETS = {
    "test": QUICK,
    "test-all": (*APPLICATION, *QUICK),
    CHANGED: (*APPLICATION, *LOCALCLOUD, *WALKTHROUGHS, POSIX),
    "test-walkthroughs": WALKTHROUGHS,
    "test-localcloud": LOCALCLOUD,
    "test-judges": (JUDGES,),
    "test-platforms": (CLIENTS, POSIX),
}


def find_parts(names: Sequence[str]) -> list[Part]:
    """Return the parts of these targets and parts, each once."""
    named = {part for name in names for part in TARGETS.get(name) or [PARTS[name]]}
    return [part for part in PARTS.values() if part in named]


def find_parts_of_files(files: Collection[str]) -> list[Part]:
    """Return parts that run all tests of these files, also the quick ones."""
    parts = []
    for part in (*TARGETS[CHANGED], CLIENTS):
        if own := set(files).intersection(part.files()):
            whole = replace(part, without_marks=())
            parts.append(whole if part.is_indivisible else whole.narrow(own))
    return parts


def choose_jobs(parts: Collection[Part], cores: int) -> int:
    """Return how many parts run at once. Most parts also wait, but quick ones do not, and only slow each other down."""
    return cores if set(parts) <= set(QUICK) else cores + 1
