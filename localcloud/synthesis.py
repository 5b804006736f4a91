"""Synthesise a CDK project, as the CDK's command line does.

To *synthesise* is to run the project's *app*, the program that defines its stacks. The app writes a *cloud assembly*: a
folder with the CloudFormation templates, their assets, and a manifest that lists them. The *context* is the settings
that the app reads, as `cdk -c key=value` gives them.

`application.py` calls `read_project` and then `synthesise`, and deploys the assembly into the embedded cloud.
"""

import json
import os
import subprocess
import sys
from collections.abc import Mapping
from dataclasses import dataclass, field
from importlib.util import find_spec
from pathlib import Path
from typing import Any, Final

from localcloud.deployment import MANIFEST
from localcloud.errors import SynthesisFailed
from localcloud.place import ACCOUNT, REGION

#: A project's settings file, and the file with values that were looked up in an account.
SETTINGS: Final = "cdk.json"
LOOKED_UP: Final = "cdk.context.json"
#: A user's own settings, in the home folder.
OF_USER: Final = ".cdk.json"
#: The key of the context in a settings file.
CONTEXT: Final = "context"
#: The file descriptor.
STANDARD_ERROR: Final = 2


@dataclass(frozen=True, kw_only=True)
class Project:
    """A CDK project.

    `app` is the shell command that synthesises it, or a folder with a cloud assembly.
    `build` is a command that runs before.
    """

    folder: Path
    app: str
    build: str | None = None
    context: Mapping[str, Any] = field(default_factory=dict)
    #: The name of the stack that `cdk bootstrap` creates, if the settings have one.
    toolkit_stack: str | None = None


def read_project(folder: Path, app: str | None = None, context: Mapping[str, str] | None = None) -> Project:
    """Read the `cdk.json` of a folder. `app` replaces its app, and `context` takes precedence over its context.

    Raises:
        SynthesisFailed: no app is specified, or a settings file is not a JSON object.
    """
    settings = _read(folder / SETTINGS)
    command = app or settings.get("app")
    if not command:
        missing = "has no `app`" if (folder / SETTINGS).is_file() else "is not there"
        raise SynthesisFailed(
            f"{folder / SETTINGS} {missing}", "run this in the folder of a CDK project, or choose an app with --app"
        )
    looked_up = _read(folder / LOOKED_UP)
    of_user = _read(_home() / OF_USER)
    return Project(
        folder=folder,
        app=command,
        # If the caller names another app, the settings' build command is not run.
        build=settings.get("build") if app is None else None,
        # Later sources take precedence: the user's settings, looked-up values, the project's, and the caller's.
        context={**of_user.get(CONTEXT, {}), **looked_up, **settings.get(CONTEXT, {}), **(context or {})},
        toolkit_stack={**of_user, **settings}.get("toolkitStackName"),
    )


def _home() -> Path:
    return Path(os.environ.get("HOME") or "/")


def _read(file: Path) -> dict[str, Any]:
    """Read a JSON object, empty if the file does not exist."""
    try:
        read = json.loads(file.read_text())
    except FileNotFoundError:
        return {}
    except ValueError as error:
        raise SynthesisFailed(f"{file} is not JSON ({error})") from error
    if not isinstance(read, dict):
        raise SynthesisFailed(f"{file} is not a JSON object")
    return read


def synthesise(project: Project, out: Path) -> Path:
    """Run the project's build command and its app, and return the folder with the cloud assembly, which is `out`.

    If `project.app` names a folder, that is taken as a finished assembly and returned, and nothing runs. The commands'
    output goes to standard error.

    Raises:
        SynthesisFailed: the app fails, or does not produce an assembly that can be deployed.
    """
    named = project.folder / os.path.expanduser(project.app)  # noqa: PTH111 (a command may begin with any `~`)
    if named.is_dir():
        assembly = named.absolute()
    else:
        assembly = out.absolute()
        for command in filter(None, (project.build, project.app)):
            _run(command, project, assembly)
    _check(assembly, project)
    return assembly


def _run(command: str, project: Project, out: Path) -> None:
    """Run a shell command with the variables that the CDK's command line gives an app, for the embedded account."""
    environment = {
        # This comes before the environment, so that the user can override it.
        "CDK_VALIDATION": "false",  # validating templates takes longer than the rest, and `cdk synth` does it
        **os.environ,
        "PATH": _search_path(),
        "CDK_OUTDIR": str(out),
        "CDK_CONTEXT_JSON": json.dumps(project.context),
        "CDK_DEFAULT_ACCOUNT": ACCOUNT,
        "CDK_DEFAULT_REGION": REGION,
    }
    done = subprocess.run(
        ["/bin/sh", "-c", command],
        cwd=project.folder,
        env=environment,
        stdin=subprocess.DEVNULL,
        stdout=STANDARD_ERROR,
        check=False,
    )
    if done.returncode:
        raise SynthesisFailed(f"`{command}` ended with exit code {done.returncode}", "see its output above")


def _search_path() -> str:
    """Return the PATH for the app's command, with the folder of this Python's programs added.

    That folder comes first if this Python has the CDK and no virtual environment is active, and otherwise last.
    """
    path = os.environ.get("PATH", os.defpath)
    python_folder = str(Path(sys.prefix, "bin"))
    comes_first = "VIRTUAL_ENV" not in os.environ and find_spec("aws_cdk") is not None
    return os.pathsep.join((python_folder, path) if comes_first else (path, python_folder))


def _check(assembly: Path, project: Project) -> None:
    """Raise `SynthesisFailed` unless the assembly has a manifest, and lacks no values of the context."""
    if not (assembly / MANIFEST).is_file():
        raise SynthesisFailed(
            f"`{project.app}` created no cloud assembly: {assembly / MANIFEST} is missing",
            "the app has to end with `app.synth()`",
        )
    manifest = _read(assembly / MANIFEST)
    # The app lists there what it wanted to look up in an AWS account. The CDK's command line would fetch those values
    # and run the app again, which this module does not do.
    if missing := [entry["key"] for entry in manifest.get("missing", [])]:
        raise SynthesisFailed(
            f"the application needs values from an AWS account: {', '.join(missing)}",
            f"add a value for each of these keys to {project.folder / LOOKED_UP}",
        )
