"""Find how far each test file is from a change, by what the sources import and name."""

import heapq
from collections import defaultdict
from collections.abc import Collection, Iterator
from fnmatch import filter as match_pattern
from itertools import product
from pathlib import Path, PurePosixPath

from tests.parts.mentions import Mentions, read_mentions

#: An import is one step, and so is the name of a file. A folder or a pattern is a weaker hint.
ONE_STEP = 1
WEAK_STEP = 3
#: Folders of unit tests -> the package that they mirror. Its own tests come right after those that import a file.
MIRRORS = {"tests/unit/": "edgetrain/", "localcloud/tests/unit/": "localcloud/"}
MIRROR_STEPS = 2
TEST_FOLDERS = ("tests/", "localcloud/tests/")
#: Only this code reads the manual and the tests' files. The product names pages in its messages.
DEVELOPERS_CODE = (*TEST_FOLDERS, "tools/", "benchmarks/")
#: This code names folders to divide the tests, and runs nothing in them.
CHOOSER = "tests/parts/"
#: As a text, this is rather a cache's folder or the program than the whole package.
PRODUCT = "edgetrain"


def is_test_file(file: str) -> bool:
    return file.startswith(TEST_FOLDERS) and file.endswith(".py") and file.rpartition("/")[2].startswith("test_")


def is_page(file: str) -> bool:
    """Return whether a file belongs to the manual."""
    return file.startswith("docs/") or (file.endswith(".md") and not file.startswith(f"{PRODUCT}/"))


class Dependencies:
    """Which files of a project use which others. `files` may include deleted ones, which others may still name."""

    def __init__(self, root: Path, files: Collection[str]) -> None:
        self._files = sorted(files)
        self._modules = {_name_module(file): file for file in files if file.endswith(".py")}
        self._sources = {file: _read_source(root, file) for file in self._modules.values()}
        self._files_by_ending, self._files_by_folder = _index_files(files)
        #: A file -> the files that use it, and so depend on all that it uses -> steps.
        self._users: dict[str, dict[str, int]] = defaultdict(dict)
        #: A file -> the files that depend on it, but not on what it uses -> steps.
        self._readers: dict[str, dict[str, int]] = defaultdict(dict)
        for file in self._sources:
            self._link_modules(file)
            self._link_paths(file)
            self._link_fixtures(file)
        for file in self._sources:
            self._link_globs(file)
        self._link_mirrors()

    def measure_distances(self, changed: Collection[str]) -> dict[str, int]:
        """Return the least number of steps from a changed file to each test file that depends on one."""
        queue = [(0, file) for file in changed]
        queue += [(steps, reader) for file in changed for reader, steps in self._readers[file].items()]
        heapq.heapify(queue)
        distances: dict[str, int] = {}
        while queue:
            distance, file = heapq.heappop(queue)
            if file in distances:
                continue
            distances[file] = distance
            for user, steps in self._users[file].items():
                heapq.heappush(queue, (distance + steps, user))
        return {file: distance for file, distance in distances.items() if is_test_file(file)}

    def is_untraced(self, file: str) -> bool:
        """Return whether tests may use a file in a way that no source shows, as they use the settings of a tool."""
        if file.endswith(".py"):
            is_run_by_itself = file.endswith("/__init__.py") or file.startswith((*DEVELOPERS_CODE, "examples/"))
            return not is_run_by_itself and not self._users[file]
        return not is_page(file) and not self._users[file]

    def _link_modules(self, file: str) -> None:
        mentions = self._sources[file]
        passed_on = {mentions.imported_names.get(name) for name in mentions.exported_names}
        for dotted in mentions.modules:
            is_only_passed_on = file.endswith("__init__.py") and dotted in passed_on
            for used in self._resolve_module(dotted, file):
                if _can_mean(file, used):
                    _link(self._users, used, file, WEAK_STEP if is_only_passed_on else ONE_STEP)
        for pattern in mentions.module_patterns:
            for module in match_pattern(self._modules, pattern):
                _link(self._users, self._modules[module], file, ONE_STEP)
        for folder in PurePosixPath(file).parents:
            _link(self._readers, f"{folder}/__init__.py", file, ONE_STEP)

    def _resolve_module(self, dotted: str, user: str) -> Iterator[str]:
        """Yield the file that defines a dotted name. For a name that a package only passes on, that is its origin."""
        first = dotted.partition(".")[0]
        beside = f"{_name_module(user).rpartition('.')[0]}.{first}"
        if user.startswith("examples/") and beside in self._modules:
            yield self._modules[beside]  # a script imports from its own folder
        module = dotted
        name = ""
        while module and module not in self._modules:
            module, _, name = module.rpartition(".")
        if not module:
            return
        file = self._modules[module]
        mentions = self._sources[file]
        origin = mentions.imported_names.get(name, dotted)
        if file.endswith("__init__.py") and origin != dotted:
            _link(self._readers, file, user, ONE_STEP)
            yield from self._resolve_module(origin, user)
        else:
            yield file

    def _link_paths(self, file: str) -> None:
        mentions = self._sources[file]
        for text in mentions.paths:
            for used, steps in self._resolve_path(text, file):
                if _can_mean(file, used):
                    _link(self._users, used, file, steps)

    def _link_globs(self, file: str) -> None:
        """Link the files that a test may list, itself or by a helper that it imports."""
        if not file.startswith(DEVELOPERS_CODE):
            return
        tests = [test for test in (file, *self._users[file]) if is_test_file(test)]
        for pattern in self._sources[file].globs:
            for used, test in product(match_pattern(self._files, f"*{pattern.lstrip('*/')}"), tests):
                _link(self._readers, used, test, WEAK_STEP)

    def _link_mirrors(self) -> None:
        """Link each file of a package to the unit tests in the nearest folder that mirrors it."""
        tests_by_package = defaultdict(list)
        for file in filter(is_test_file, self._files):
            for tests, package in MIRRORS.items():
                if file.startswith(tests):
                    tests_by_package[PurePosixPath(package + file.removeprefix(tests)).parent].append(file)
        for file in self._files:
            mirrored = [folder for folder in PurePosixPath(file).parents if folder in tests_by_package]
            if mirrored and not is_page(file) and not file.startswith(TEST_FOLDERS):
                for test in tests_by_package[mirrored[0]]:
                    _link(self._readers, file, test, MIRROR_STEPS)

    def _resolve_path(self, text: str, user: str) -> Iterator[tuple[str, int]]:
        """Yield the files that a text may name, each with its steps."""
        if "*" in text:
            folder = text.partition("*")[0].rpartition("/")[0]
            if folder != PRODUCT:
                yield from ((file, WEAK_STEP) for file in match_pattern(self._files_by_folder.get(folder, []), text))
            return
        beside = f"{PurePosixPath(user).parent}/{text}"
        named = self._files_by_ending.get(text, [])
        if beside in named or text in named:
            yield (beside if beside in named else text), ONE_STEP
        else:
            yield from ((file, ONE_STEP if len(named) == 1 else WEAK_STEP) for file in named)
        # A test that follows a page names it, and modules beside a file are imported.
        if text != PRODUCT:
            yield from ((file, WEAK_STEP) for file in self._files_by_folder.get(text, []) if not file.endswith(".md"))
        yield from ((file, WEAK_STEP) for file in self._files_by_folder.get(beside, []) if not file.endswith(".py"))

    def _link_fixtures(self, file: str) -> None:
        """Link a test file or a conftest.py to the conftest.py files above it,
        and to the fixtures that it takes from them.
        """
        if not (is_test_file(file) or file.endswith("/conftest.py")):
            return
        own = self._sources[file]
        wanted = own.requested_names - own.functions - own.imported_names.keys()
        for folder in PurePosixPath(file).parents:
            conftest = f"{folder}/conftest.py"
            if conftest == file or conftest not in self._sources:
                continue
            offered = self._sources[conftest]
            _link(self._readers, conftest, file, ONE_STEP)
            if offered.has_automatic_fixture or wanted & offered.functions:
                _link(self._users, conftest, file, ONE_STEP)
            for name in wanted & offered.exported_names:
                for used in self._resolve_module(offered.imported_names.get(name, ""), file):
                    _link(self._users, used, file, ONE_STEP)
            wanted -= offered.functions | offered.exported_names


def _link(links: dict[str, dict[str, int]], used: str, user: str, steps: int) -> None:
    links[used][user] = min(steps, links[used].get(user, steps))


def _can_mean(user: str, used: str) -> bool:
    """Return whether code may mean a file whose name it has.

    Many names are those of a user's files, or of temporary ones.
    """
    if is_test_file(used):
        return False
    if user.startswith(CHOOSER) and not used.startswith(TEST_FOLDERS):
        return False
    if user.startswith("localcloud/") and not used.startswith("localcloud/"):
        return False
    if used.startswith(DEVELOPERS_CODE) or is_page(used):
        return user.startswith(DEVELOPERS_CODE)
    return True


def _name_module(file: str) -> str:
    return file.removesuffix(".py").removesuffix("/__init__").replace("/", ".")


def _read_source(root: Path, file: str) -> Mentions:
    package = file.rpartition("/")[0].replace("/", ".")
    try:
        return read_mentions((root / file).read_bytes(), package)
    except FileNotFoundError, SyntaxError, ValueError:
        # A deleted or broken file uses nothing. The tests that use it are still chosen, and report it.
        return Mentions()


def _index_files(files: Collection[str]) -> tuple[dict[str, list[str]], dict[str, list[str]]]:
    """Return the files by each ending of their paths, and by each folder above them."""
    by_ending = defaultdict(list)
    by_folder = defaultdict(list)
    for file in files:
        words = file.split("/")
        for cut in range(len(words)):
            by_ending["/".join(words[cut:])].append(file)
            if cut:
                by_folder["/".join(words[:cut])].append(file)
    return by_ending, by_folder
