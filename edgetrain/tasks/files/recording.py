"""Record the facts on which a task's file and its models depend, while they are executed (ADR 29).

A fact is something outside the process that can be observed again, such as a file's content or an environment variable
(`observations`). The module `memory` uses them to decide whether the file would give the same task again, so that a
later process need not import Keras. A `Fact` is a kind with its arguments, such as `("content", path)`, and `observe`
returns its current checksum. Facts are collected in three ways:

- Python's audit events report opened files, listed folders and executed code.
- Functions without such an event, such as `os.stat`, are replaced for a while by ones that report their calls.
- `__import__` is replaced, to record the user's modules and where they were looked for.

If the code does something that cannot be observed again, such as using the network, the recording gives up and keeps
the reason as its `obstacle`. The code itself runs on unaffected.

A file is *installed* if it belongs to Python, a package or Edgetrain, and is otherwise the *user's*. `recordable` lists
the installed modules that the code may import (`MODULES`), the audit events that change a file (`CHANGES`), and the
other events at which a recording gives up (`EVENTS`).
"""

import builtins
import inspect
import os
import random
import re
import sys
import tempfile
import threading
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from functools import cache, partial
from importlib.machinery import PathFinder
from importlib.util import resolve_name
from pathlib import Path
from types import CodeType, FrameType, ModuleType
from typing import Any, Final

import numpy as np

from edgetrain.common.phases import THREAD
from edgetrain.tasks.files.observations import LOG_LEVEL, Fact, is_installed, observe
from edgetrain.tasks.files.recordable import CHANGES, EVENTS, MODULES, names_in

#: What these modules do is not recorded, because it is no input of a task. Imports are recorded separately, `linecache`
#: reads sources for tracebacks, Keras asks `psutil` for the free memory, and Edgetrain's line of progress reads the
#: terminal's settings.
SILENT: Final = re.compile(r"importlib\.(_bootstrap|metadata)|(linecache|tempfile|psutil|edgetrain\.common\.phases)\b")
#: These modules use `os.stat` and `os.getcwd` only to look for a task's sources, whose checksum is compared separately.
#: Those calls are not recorded.
FINDING: Final = (
    "edgetrain.tasks.files.loading",
    "edgetrain.tasks.files.beside",
    "edgetrain.common.text.python_sources",
)
#: The packages of Keras. They may ask the system for a random seed, because they use such numbers only for names.
OF_KERAS: Final = ("keras", "tensorflow")
#: Module -> its functions that open a file in C, and so cause no audit event. The file is their first argument. A name
#: with a dot is a method of a class.
READERS: Final = {
    "h5py": ("File.__init__",),
    "safetensors": ("safe_open",),
    "safetensors.numpy": ("safe_open",),
    "safetensors.tensorflow": ("safe_open",),
}
#: Audit events that do not matter, and that Keras causes all the time.
FREQUENT: Final = frozenset(("builtins.id", "object.__getattr__", "object.__setattr__", "sys._getframe"))
#: The flags with which opening a file counts as writing it.
WRITING: Final = os.O_WRONLY | os.O_RDWR | os.O_CREAT | os.O_TRUNC | os.O_APPEND
UNSEEDED: Final = "draws random numbers without a seed"


def has_keras() -> bool:
    """Return whether this process has imported Keras or TensorFlow."""
    return any(name in sys.modules for name in OF_KERAS)


class Recording:
    """What the code of one task's file has depended on in this process.

    `facts` has a checksum for each fact. If `obstacle` is set, the facts are incomplete, and it says why in words that
    complete "its code ...".
    """

    def __init__(self, file: Path) -> None:
        self.file = file
        self.facts: dict[Fact, str] = {}
        self.obstacle: str | None = None
        #: The user's modules that the code has imported.
        self.modules: set[str] = set()
        # Python's path before the task's code has run, which is the one that a later process observes.
        self._path = [*sys.path]
        self._keras = _state_of_keras()
        # The environment variables that are not recorded: those that the code has set, and TensorFlow's log level.
        self._variables: set[str] = {LOG_LEVEL}
        # The temporary files and folders that the code has made.
        self._temporary: tuple[str, ...] = ()
        # The global generators that have no seed yet: the function that returns each one's state, and its last state.
        self._unseeded: dict[Callable[[], Any], Any] = {}
        # The functions that are replaced at the moment, each as its owner and its name.
        self._replaced: set[tuple[Any, str]] = set()
        # Undoes the replacements of functions. It is None outside the block of `running`.
        self._stack: ExitStack | None = None
        self._busy = threading.local()
        for fact in (("software",), ("variables of Keras",), ("content", str(file))):
            self._add(*fact)

    @property
    def is_complete(self) -> bool:
        """Return whether all facts are known, and no file has changed since it was read."""
        files = (fact for fact in self.facts if fact[0] in ("content", "status", "listing"))
        return self.obstacle is None and all(observe(fact) == self.facts[fact] for fact in files)

    @contextmanager
    def running(self) -> Iterator[None]:
        """Record during the block."""
        # A recording may have several blocks. If Keras was imported or its settings were changed between them, other
        # code has done that, and the facts do not cover it.
        if _state_of_keras() != self._keras:
            self._give_up("shares Keras with other code")
        if self.obstacle is not None:
            yield
            return
        # The first call of this function writes a trial file, and must not count as the task's doing.
        tempfile.gettempdir()
        self._note_generators([random.getstate, _state_of_numpy])
        self._replaced.clear()
        with ExitStack() as self._stack:
            self._watch_python()
            self._watch_libraries()
            _listeners().append(self._on_event)
            try:
                yield
            finally:
                _listeners().remove(self._on_event)
                self._stack = None
        self._check_generators()
        self._keras = _state_of_keras()
        # Keras's file of settings is observed only now, because its first import writes that file.
        if has_keras():
            self._add("settings of Keras")

    def _add(self, *fact: str) -> None:
        """Record a fact's current value, and give up if it had another value earlier in the recording."""
        value = observe(fact)
        if self.facts.setdefault(fact, value) != value:
            self._give_up(f"depends on something that has changed meanwhile ({' '.join(fact)})")

    def _give_up(self, obstacle: str) -> None:
        """Mark the facts as incomplete. Only the first obstacle is kept."""
        self.obstacle = self.obstacle or obstacle

    def _report(self, listener: Callable[..., None], /, *arguments: Any, **keywords: Any) -> None:
        """Pass on what the task's code has caused, and not what the listeners themselves do."""
        if self._stack is None or self.obstacle is not None or getattr(self._busy, "is_set", False):
            return
        with self._paused():
            # `THREAD` is Edgetrain's thread that shows progress, and not the task's code.
            if threading.current_thread().name != THREAD and not _is_silent():
                listener(*arguments, **keywords)

    @contextmanager
    def _paused(self) -> Iterator[None]:
        """Ignore this thread's events during the block. Observing a fact opens files too, and must not be recorded."""
        before = getattr(self._busy, "is_set", False)
        self._busy.is_set = True
        try:
            yield
        finally:
            self._busy.is_set = before

    # --- Python's events

    def _on_event(self, event: str, arguments: tuple[Any, ...]) -> None:
        """Pass one of Python's audit events to the method that records it."""
        # This event's arguments are the path, the mode and the flags.
        if event == "open":
            self._report(self._on_write if arguments[2] & WRITING else self._on_read, arguments[0])
        elif event in ("os.listdir", "os.scandir"):
            self._report(self._on_use, "listing", "." if arguments[0] is None else arguments[0])
        elif event in CHANGES:
            self._report(self._on_write, arguments[0])
        elif event in EVENTS:
            self._report(self._give_up, EVENTS[event])
        # A variable that the code has set itself no longer depends on the environment.
        elif event in ("os.putenv", "os.unsetenv"):
            self._variables.add(os.fsdecode(arguments[0]))
        elif event in ("tempfile.mkstemp", "tempfile.mkdtemp") and Path(arguments[0]).name:
            self._temporary += (os.fsdecode(arguments[0]),)
        # Unpickling causes this event, and may run any code.
        elif event.endswith(".find_class"):
            self._report(self._give_up, "reads pickled objects")
        elif event == "exec" and isinstance(code := arguments[0], CodeType) and self._is_users_file(code.co_filename):
            self._on_exec(code)

    def _on_exec(self, code: CodeType) -> None:
        """Record the file of a piece of the user's code, and give up if the code uses one of `recordable.NAMES`.

        The file counts even if a library has imported it. Code that was compiled from a string has no file, and may be
        a library's own.
        """
        is_text = code.co_filename.startswith("<")
        if is_text and _is_silent():
            return
        for name in names_in(code):
            self._give_up(f"uses `{name}`")
        if not is_text:
            with self._paused():
                self._on_use("content", code.co_filename)

    def _is_users_file(self, file: str) -> bool:
        return file == str(self.file) or not is_installed(file)

    def _path_of(self, file_argument: Any) -> str | None:
        """Return the path that a function's argument names, or None if it need not be recorded.

        An open file has been recorded when it was opened, and a temporary one is the code's own work.
        """
        if not isinstance(file_argument, str | bytes | os.PathLike):
            return None
        path = os.fsdecode(file_argument)
        return None if path == os.devnull or path.startswith(self._temporary) else path

    def _on_use(self, kind: str, file_argument: Any) -> None:
        """Record a fact of this `kind` about a file or a folder, such as its `content`, `status` or `listing`."""
        if (path := self._path_of(file_argument)) is not None:
            self._add(kind, path)

    def _on_read(self, file_argument: Any) -> None:
        if (path := self._path_of(file_argument)) is not None:
            if os.path.exists(path) and not (os.path.isfile(path) or os.path.isdir(path)):  # noqa: PTH110, PTH112, PTH113 (any text)
                self._give_up(f"reads {path}, which is not a regular file")
            self._add("content", path)

    def _on_write(self, file_argument: Any) -> None:
        if (path := self._path_of(file_argument)) is not None:
            self._give_up(f"writes {path}")

    # --- functions without events

    def _watch(
        self, owner: Any, name: str, listener: Callable[..., None], only: Callable[..., bool] | None = None
    ) -> None:
        """Replace a function or a method by one that reports its calls, until the block of `running` ends.

        Args:
            owner: The module or the class that has it.
            name: Its name there.
            listener: Gets the arguments of each call, before the call.
            only: If given, only calls for whose arguments this returns True are reported.
        """
        if self._stack is not None and (owner, name) not in self._replaced:
            self._replaced.add((owner, name))
            function = getattr(owner, name)
            watched = _Watched(function, partial(self._report, listener), only)
            self._stack.callback(setattr, owner, name, function)
            if isinstance(owner, type):  # only a real function gets the instance as its first argument
                setattr(owner, name, lambda *args, **kwargs: watched(*args, **kwargs))
            else:
                setattr(owner, name, watched)

    def _watch_python(self) -> None:
        for name in ("stat", "lstat", "access", "readlink"):
            self._watch(os, name, self._on_stat)
        self._watch(os, "getcwd", self._on_getcwd)
        self._watch(type(os.environ), "__getitem__", self._on_variable)
        self._watch(type(os.environ), "__iter__", lambda _: self._give_up("lists the environment variables"))
        self._watch(os, "urandom", self._on_system_seed)
        self._watch(random, "_urandom", self._on_system_seed)  # the source of `SystemRandom`, and so of NumPy's seeds
        # A generator that is seeded without a value takes one from the system.
        self._watch(
            random.Random, "seed", lambda _, a=None, *_more, **_named: self._on_system_seed() if a is None else None
        )
        self._watch(random, "seed", partial(self._on_seed, random.getstate))
        self._watch(np.random, "seed", partial(self._on_seed, _state_of_numpy))
        if self._stack is not None:
            self._stack.callback(setattr, builtins, "__import__", builtins.__import__)
            builtins.__import__ = partial(self._import, builtins.__import__)

    def _watch_libraries(self) -> None:
        """Watch the functions in C of those libraries that have been imported by now."""
        for module, functions in READERS.items():
            for function in functions if module in sys.modules else ():
                kind, _, name = function.rpartition(".")
                owner = getattr(sys.modules[module], kind) if kind else sys.modules[module]
                self._watch(owner, name, partial(self._on_open_in_c, int(bool(kind))))
        if "tensorflow" in sys.modules:
            from edgetrain.tasks.tensorflow_internals import outside_accesses

            for owner, name, is_access in outside_accesses():
                self._watch(owner, name, self._on_tensorflow_access, is_access)

    def _on_stat(self, path: Any = None, *_more: Any, dir_fd: int | None = None, **_named: Any) -> None:
        # Such a path is relative to an open folder, which a later process cannot find again.
        if dir_fd is not None:
            self._give_up("finds files by a folder's descriptor")
        if _caller() not in FINDING:
            self._on_use("status", path)

    def _on_getcwd(self) -> None:
        if _caller() not in FINDING:
            self._add("current folder")

    def _on_variable(self, _environment: Any, name: str | bytes) -> None:
        if isinstance(name, str | bytes) and os.fsdecode(name) not in self._variables:
            self._add("variable", os.fsdecode(name))

    def _on_system_seed(self, *_: Any) -> None:
        if _caller().partition(".")[0] not in OF_KERAS:
            self._give_up("asks the system for a random seed")

    def _on_seed(self, state: Callable[[], Any], *seeds: Any, **named: Any) -> None:
        """Note that a global generator gets a seed. From then on its numbers are reproducible, unless the seed is None.

        `state` is the function that returns the generator's state.
        """
        self._check_generators()
        self._unseeded.pop(state, None)
        # This is the first argument, by position or by name, or None if there is none.
        if [*seeds, *named.values(), None][0] is None:
            self._give_up(UNSEEDED)

    def _note_generators(self, states: Sequence[Callable[[], Any]]) -> None:
        """Save the states of the generators that have no seed, so that a later change shows that they were used."""
        self._unseeded = {state: state() for state in states}

    def _check_generators(self) -> None:
        """Check that the global generators without a seed have not been used."""
        if any(state() != before for state, before in self._unseeded.items()):
            self._give_up(UNSEEDED)

    def _on_open_in_c(self, skipped: int, *arguments: Any, **named: Any) -> None:
        """Record a call of one of `READERS`. `skipped` is 1 for a method, whose first argument is not the file."""
        # The two Nones stand in for arguments that are missing, or given by name. Only the method has a mode.
        file, mode, *_ = *arguments[skipped:], None, None
        is_writing = skipped and named.get("mode", mode) not in (None, "r")
        record = self._on_write if is_writing else self._on_read
        record(named.get("name") or named.get("filename") or file)

    def _on_tensorflow_access(self, /, *_arguments: Any, **_named: Any) -> None:
        self._give_up("reads files or the clock with TensorFlow")

    # --- modules

    def _import(
        self,
        load: Callable[..., ModuleType],
        /,
        name: str,
        globals: Mapping[str, Any] | None = None,  # noqa: A002 (the signature of `__import__`)
        locals: Mapping[str, Any] | None = None,  # noqa: A002
        fromlist: Sequence[str] | None = (),
        level: int = 0,
    ) -> ModuleType:
        """Import as Python does.

        Record an import by the user's code, and watch the libraries that an import has added.
        """
        # Most calls come from the top level of a library, which the arguments show sooner than the caller's frame.
        if globals is not None and locals is globals and not self._is_users_file(str(globals.get("__file__"))):
            return load(name, globals, locals, fromlist, level)
        caller = next(_frames()).f_code
        before = len(sys.modules)
        is_users = self._is_users_file(caller.co_filename)
        if not is_users and caller.co_name == "<module>":  # a library is being imported
            return load(name, globals, locals, fromlist, level)
        package = (globals or {}).get("__package__")
        if self._unseeded:
            self._report(self._check_generators)
        # An import that a library makes is not recorded, and a relative one outside a package fails anyway.
        if not is_users or (level and not package):
            module = load(name, globals, locals, fromlist, level)
        else:
            full = resolve_name("." * level + name, package)
            self._report(self._before_import, full, fromlist or ())
            try:
                module = load(name, globals, locals, fromlist, level)
            finally:
                self._report(self._after_import, full, fromlist or ())
        if len(sys.modules) != before:
            self._report(self._on_new_modules, module)
        return module

    def _on_new_modules(self, module: ModuleType) -> None:
        self._watch_libraries()
        if not self._is_users_module(module):  # Keras draws numbers while it is imported
            self._note_generators([*self._unseeded])

    def _before_import(self, name: str, members: Sequence[str]) -> None:
        """Record the places where a module is looked for, so that a new file in one of them is noticed."""
        top = name.partition(".")[0]
        # A later process observes the facts without the folders that the code adds to the path. So the module is looked
        # up on the original path, and in each added folder separately.
        added = [folder for folder in sys.path if folder not in self._path]
        now = sys.path[:]
        sys.path[:] = self._path
        try:
            self._add("module", top)
        finally:
            sys.path[:] = now
        for folder in (*added, str(self.file.parent)):
            self._add("module", top, folder)
        # A module of the user's that other code has loaded ran outside this recording, so its facts are unknown. One
        # that is not loaded yet may turn out to be the user's, and is noted as this code's own.
        for part in _with_packages(name, members):
            if part in sys.modules and part not in self.modules and self._is_users_module(sys.modules[part]):
                self._give_up(f"imports {part}, which other code has imported before")
            elif part not in sys.modules and top not in MODULES:
                self.modules.add(part)

    def _after_import(self, name: str, members: Sequence[str]) -> None:
        """Record the files of a module that the user's code has imported, or give up if it cannot be observed."""
        top = name.partition(".")[0]
        # An installed module has no facts of its own, but has to be one whose effects can be observed.
        if top in sys.modules and not self._is_users_module(sys.modules[top]):
            if top not in MODULES:
                self._give_up(f"imports {top}")
            return
        for part in _with_packages(name, [*members, *getattr(sys.modules.get(name), "__all__", ())]):
            # A submodule is looked for in the folders of its package.
            if folders := [*getattr(sys.modules.get(part.rpartition(".")[0]), "__path__", ())]:
                self._add("module", part, *folders)
            if part in sys.modules:
                self.modules.add(part)
            if file := getattr(sys.modules.get(part), "__file__", None):
                if not file.endswith(".py"):
                    self._give_up(f"imports {part}, which is compiled")
                self._add("content", file)
        # The absence of a module is a fact that `_before_import` has recorded. The cause of any other failure is
        # unknown.
        if name not in sys.modules and not _is_missing(name, str(self.file.parent)):
            self._give_up(f"fails to import {name}")

    @staticmethod
    def _is_users_module(module: ModuleType) -> bool:
        """Return whether a module is the user's: neither built into Python nor installed."""
        places = [file] if (file := getattr(module, "__file__", None)) else getattr(module, "__path__", ())
        return module.__name__ == "__main__" or any(not is_installed(place) for place in places)


class _Watched:
    """A function that reports its calls. Like one in C, it does not become a method in a class."""

    def __init__(
        self, function: Callable[..., Any], report: Callable[..., None], only: Callable[..., bool] | None
    ) -> None:
        self._function = function
        self._report = report
        self._only = only

    def __call__(self, /, *arguments: Any, **keywords: Any) -> Any:
        if self._only is None or self._only(*arguments):
            self._report(*arguments, **keywords)
        return self._function(*arguments, **keywords)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._function, name)

    def __eq__(self, other: object) -> bool:
        """Equal the function: `shutil` looks for it in sets such as `os.supports_follow_symlinks`."""
        return bool(self._function == other)

    def __hash__(self) -> int:
        return hash(self._function)


@cache
def _listeners() -> list[Callable[[str, tuple[Any, ...]], None]]:
    """Return the list of the functions that get Python's audit events.

    A hook cannot be removed, so there is only one.
    """
    listeners: list[Callable[[str, tuple[Any, ...]], None]] = []

    def hook(event: str, arguments: tuple[Any, ...]) -> None:
        if listeners and event not in FREQUENT:
            for listener in listeners:
                listener(event, arguments)

    sys.addaudithook(hook)
    return listeners


def _frames() -> Iterator[FrameType]:
    """Yield the callers of this module, the innermost first."""
    frame = inspect.currentframe()
    while frame is not None:
        if frame.f_globals is not globals():
            yield frame
        frame = frame.f_back


def _is_silent() -> bool:
    """Return whether the current call is a part of importing an installed module, or another job of `SILENT`."""
    for frame in _frames():
        file = frame.f_code.co_filename
        if is_installed(file) and SILENT.match(str(frame.f_globals.get("__name__"))):
            return True
        if not is_installed(file) and not file.startswith("<"):
            return False
    return False


def _caller() -> str:
    """Return the name of the innermost calling module that is not a part of Python."""
    names = (str(frame.f_globals.get("__name__")) for frame in _frames())
    return next((name for name in names if name.partition(".")[0] not in sys.stdlib_module_names), "")


def _with_packages(name: str, members: Sequence[str]) -> list[str]:
    """Return all modules that an import may load: for `from a.b import c`, these are `a`, `a.b` and `a.b.c`."""
    parts = name.split(".")
    return [*(".".join(parts[: end + 1]) for end in range(len(parts))), *(f"{name}.{member}" for member in members)]


def _is_missing(name: str, folder: str) -> bool:
    """Return whether the package of a module is nowhere, unlike one that fails while it is imported."""
    top = name.partition(".")[0]
    return all(PathFinder.find_spec(top, place) is None for place in (None, [folder]))


def _state_of_numpy() -> object:
    """Return the state of NumPy's global generator, in a form that `!=` can compare."""
    return [np.asarray(part).tobytes() for part in np.random.get_state()]


def _state_of_keras() -> object:
    """Return those global settings of Keras that `clear_session` leaves as they are."""
    keras = sys.modules.get("keras")
    return keras and (keras.config.floatx(), keras.config.epsilon(), keras.config.image_data_format())
