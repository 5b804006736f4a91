"""`edgetrain demo NAME`: the demonstrations, which are in edgetrain/cli/demos/.

`cli/app.py` registers `group` as the command `demo`. Each demonstration is a subcommand of it. Typer calls the function
`demo` before the subcommand, and also if none is named. Its options are those of the demonstration `federation`, and
its docstring is the help text.
"""

from collections.abc import Callable
from typing import Final

import typer

from edgetrain.cli import advice
from edgetrain.cli.demos import browsers, central, federation, see, sites
from edgetrain.cli.groups import CONTEXT, Commands, Group
from edgetrain.cli.options import Json
from edgetrain.common.text.paths import from_home
from edgetrain.errors import UsageError

DEMONSTRATIONS: Final[dict[str, Callable[..., None]]] = {
    "federation": federation.demo,
    "see": see.demo_see,
    "edge": browsers.demo_edge,
    "sites": sites.demo_sites,
    "central": central.demo_central,
}

group = Commands(cls=Group, context_settings=CONTEXT, add_completion=False, subcommand_metavar="[NAME]")
for _name, _command in DEMONSTRATIONS.items():
    group.command(_name, rich_help_panel="Demonstrations")(_command)


@group.callback(invoke_without_command=True)
def demo(context: typer.Context, out: federation.Out = federation.OUT, as_json: Json = False) -> None:
    """Run a demonstration on this machine. Without a name: `federation`, which takes about a minute.

    Each starts a separate embedded cloud, and does not affect one that is already running.
    A demonstration's options follow its name.
    """
    name = context.invoked_subcommand
    if name is None:
        # `Commands` expands `~` in the paths of a subcommand, but this direct call bypasses that.
        federation.demo(out=from_home(out), as_json=as_json)
        return
    # An option that is typed before the name, as in `edgetrain demo --json see`, arrives here and not at the
    # subcommand. It is refused, because it would be ignored otherwise.
    for option in context.command.params:
        if option.name and advice.is_typed(option.name, context):
            raise UsageError(f"{option.opts[0]} stands before the name: expected options after `edgetrain demo {name}`")
