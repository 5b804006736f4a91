"""The lists by which `edgetrain.tasks.files.recording` decides whether it can see all that a task's code depends on.

A recording gives up if the code imports an installed module that is not in `MODULES`, uses one of `NAMES`, or causes
one of `EVENTS` or `CHANGES`. The task still works then, but every run builds its model again.

A *recording* notes the files and environment variables that a task's file reads while it runs. As long as these are
unchanged, a later command reuses the result without running the file.
"""

from collections.abc import Iterator
from types import CodeType
from typing import Final

#: The modules that a task may import. They read files and variables only in ways that are recorded, or through the
#: functions in `NAMES`. The division into several sets has no meaning.
MODULES: Final = frozenset(
    {"edgetrain", "keras", "tensorflow", "numpy", "h5py", "safetensors", "pandas", "scipy", "sklearn", "PIL", "yaml"}
    | {
        "__future__",
        "abc",
        "array",
        "ast",
        "base64",
        "bisect",
        "builtins",
        "bz2",
        "codecs",
        "collections",
        "configparser",
    }
    | {"contextlib", "copy", "copyreg", "csv", "dataclasses", "datetime", "decimal", "encodings", "enum", "fnmatch"}
    | {
        "fractions",
        "functools",
        "glob",
        "gzip",
        "hashlib",
        "heapq",
        "io",
        "itertools",
        "json",
        "logging",
        "lzma",
        "math",
    }
    | {
        "numbers",
        "operator",
        "os",
        "pathlib",
        "pprint",
        "random",
        "re",
        "statistics",
        "string",
        "struct",
        "sys",
    }
    | {
        "tarfile",
        "textwrap",
        "tomllib",
        "types",
        "typing",
        "typing_extensions",
        "unicodedata",
        "warnings",
        "zipfile",
        "zlib",
    }
    | {"_codecs", "_io", "_strptime"}  # which functions in C import for their caller
)
#: Functions and variables of these modules that give the time or the state of the process, or that read files in C.
#: They are matched by their bare names, so a user's own attribute of such a name also counts.
NAMES: Final = frozenset(
    {
        "now",
        "today",
        "utcnow",
        "argv",
        "orig_argv",
        "stdin",
        "modules",
        "getpid",
        "getppid",
        "getuid",
        "getlogin",
        "uname",
    }
    | {"cpu_count", "sched_getaffinity", "getrandom", "statvfs", "list_physical_devices", "ctypeslib", "h5f"}
    | {
        "read_parquet",
        "read_feather",
        "read_orc",
        "read_hdf",
        "read_spss",
        "read_sql",
        "read_sql_query",
        "read_sql_table",
    }
)
#: Python's audit events that have effects outside the process, or results that cannot be observed again. Each has the
#: words that report why the recording gave up.
EVENTS: Final = {
    **dict.fromkeys(("subprocess.Popen", "os.system", "os.exec", "os.fork", "os.posix_spawn"), "starts a process"),
    **dict.fromkeys(("socket.connect", "socket.bind", "socket.sendto", "socket.getaddrinfo"), "uses the network"),
    "sqlite3.connect": "opens a database",
    "builtins.input": "asks for input",
    "os.chdir": "changes the current folder",
}
#: The audit events that change the file which is their first argument. They count as writing to it, which is allowed
#: only for the paths that a recording ignores, such as the code's own temporary files.
CHANGES: Final = ("os.remove", "os.rename", "os.rmdir", "os.link", "os.symlink", "os.truncate", "shutil.rmtree")


def names_in(code: CodeType) -> Iterator[str]:
    """Yield those of `NAMES` that a piece of code or its functions use, also as text as in `np.datetime64("now")`."""
    yield from sorted(NAMES.intersection(code.co_names))
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from names_in(constant)
        elif (
            isinstance(constant, str)
            and constant in ("now", "today")
            and {"datetime64", "Timestamp"} & {*code.co_names}
        ):
            yield constant
