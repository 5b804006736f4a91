"""`edgetrain site`: the commands with which a data owner runs their own site.

A *site* trains on data that stay in its owner's AWS account or on their server, within the policy in `site.toml`. Each
command opens that policy as a `Site` of the Python API, and calls one method. The operator's commands for sites are
`edgetrain sites`, in `sites.py`.

The site's *owner* runs these commands, and the *operator* runs the federation. An *invitation* is the operator's file
from which `new` writes the policy. A *program* is a task's compiled model or its own training code, and is approved by
its hash. *Peers* are other sites whose public keys the owner has *pinned*, that is, written into the policy, for secure
aggregation.

The commands' docstrings are their help texts. `cli/groups.py` turns the parameters `data_dir` and `as_json` into the
options `--data-dir` and `--json`. Imports are inside the functions, so that other commands start faster.
"""

from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from edgetrain.cli import console
from edgetrain.cli.confirming import confirm_share
from edgetrain.cli.groups import new_group
from edgetrain.cli.interrupts import signals_interrupt
from edgetrain.cli.numbers import share as parse_share
from edgetrain.cli.options import Cores
from edgetrain.common.whole_files import is_stream
from edgetrain.errors import UsageError

if TYPE_CHECKING:
    from edgetrain.sdk.sites.owner import Site

group = new_group(
    "Run your own site: take part in a federation with data that stay in your AWS account, or on your server."
)

#: The default of `--policy`, in the current folder.
POLICY = Path("site.toml")
Policy = Annotated[Path, typer.Option("--policy", metavar="FILE", help="The site's policy.")]
SiteStackOption = Annotated[
    str | None,
    typer.Option(
        "--stack", metavar="NAME", help="Your own stack with the construct Site.", show_default="EdgetrainSite"
    ),
]


@group.command()
def new(
    invitation: Annotated[Path, typer.Argument(metavar="INVITATION", help="The operator's file.", show_default=False)],
    *,
    data: Annotated[
        list[str],
        typer.Option(
            "--data",
            metavar="PLACE",
            help=(
                "Your files: `s3://BUCKET/PREFIX/`, or for a site on a server also a folder. "
                "For several tasks, repeat it as `TASK=PLACE`."
            ),
            show_default=False,
        ),
    ],
    epsilon: Annotated[
        str | None,
        typer.Option(
            metavar="NUMBER|none",
            help=(
                "The privacy budget for each example, over all runs; smaller protects more. "
                "With `none`, the operator can reconstruct rows."
            ),
            show_default="asked in a terminal; else what the invitation proposes, or required",
        ),
    ] = None,
    test_share: Annotated[
        float | None,
        typer.Option(
            parser=parse_share,
            metavar="SHARE",
            help="Share of your examples for the test set. With 0, a regression is fitted to all rows.",
            show_default="0.2",
        ),
    ] = None,
    policy: Policy = POLICY,
    data_dir: Path | None,
) -> None:
    """Write a policy for an invitation. If the site has joined, add the invitation's tasks to its policy."""
    from edgetrain.cli.site_budget import chosen_budget
    from edgetrain.clients.device.identity import is_on_this_machine
    from edgetrain.ids import is_id
    from edgetrain.sdk.sites.owner import new_site

    # Several values of `--data` are always TASK=PLACE. A single one is read in that way only if a valid task name
    # precedes its first `=` and a place follows it, because a plain path may contain `=` too.
    data = [*dict.fromkeys(data)]
    named: dict[str, str] = {}
    for task, _, place in (value.partition("=") for value in data):
        if named.setdefault(task, place) != place:
            raise UsageError(f"--data {task} is both {named[task]!r} and {place!r}: expected one place for each task")
    has_joined = policy.exists()  # otherwise `new_site` refuses the file
    is_named = len(data) > 1 or all(place and is_id(task) for task, place in named.items())
    rules = new_site(
        invitation,
        named if is_named else data[0],
        policy,
        epsilon=chosen_budget(epsilon),
        test_share=test_share,
        data_dir=data_dir,
        progress=console,
    ).policy
    # The next steps depend on where the site runs. A policy without an AWS account is for a server. Otherwise an API on
    # this machine means the embedded cloud, and any other means AWS.
    if not rules.account:
        steps = "and `edgetrain site join`" if has_joined else "`edgetrain site join`, and `edgetrain site serve`"
    elif is_on_this_machine(rules.api or ""):
        steps = "`edgetrain site deploy`, and `edgetrain site join`"
    else:
        steps = "`cdk deploy EdgetrainSite`, and `edgetrain site join`"
    console.result(f"Wrote {policy} for site {rules.name}.")
    console.note(f"Read it, and change what you do not agree with. Then: `edgetrain site check`, {steps}.")


@group.command()
def check(
    *,
    code: Annotated[
        list[Path] | None,
        typer.Option(
            metavar="FILE",
            help="Your copy of a trainer that has its own `read`. It is run here, if the policy allows its hash.",
            show_default=False,
        ),
    ] = None,
    policy: Policy = POLICY,
    site_stack: SiteStackOption = None,
    data_dir: Path | None,
    as_json: bool,
) -> None:
    """Read your data as the site would, and show what would leave. No data are sent."""
    from edgetrain.cli.display.site_log import show_check

    checked = _site(policy, data_dir, site_stack).check(code=code or ())
    if as_json:
        console.emit(checked)
    else:
        show_check(checked)


@group.command()
def deploy(*, policy: Policy = POLICY, data_dir: Path | None) -> None:
    """Deploy the site to its account in the embedded cloud. On AWS, `cdk deploy EdgetrainSite` does this."""
    site = _site(policy, data_dir, None)
    site.deploy()
    console.result(f"Site {site.policy.name} is deployed in account {site.policy.account}.")


@group.command()
def join(*, policy: Policy = POLICY, site_stack: SiteStackOption = None, data_dir: Path | None) -> None:
    """Register the site with the operator. From then on, runs can use it within its policy.
    Repeat it after you have changed the policy, such as its tasks.
    """
    site = _site(policy, data_dir, site_stack)
    site.join()
    console.result(f"Site {site.policy.name} takes part in {', '.join(site.policy.tasks)}.")


@group.command()
def serve(
    *,
    once: Annotated[bool, typer.Option("--once", help="Ask for work once, do it if there is any, and exit.")] = False,
    cores: Cores = None,
    policy: Policy = POLICY,
) -> None:
    """Run a site on this server: ask for work, and do what the policy allows."""
    from edgetrain.cli.display.site_log import show_entry

    # Ctrl-C, `kill` and a closed terminal all end the command without an error. `tell` gets the audit log's new
    # entries.
    with signals_interrupt(), suppress(KeyboardInterrupt):  # the next start continues with the stored results
        _site(policy, None, None).serve(once=once, tell=show_entry, cores=cores)


@group.command()
def log(
    *,
    last: Annotated[int, typer.Option(min=0, help="Number of entries; 0 shows all.")] = 30,
    policy: Policy = POLICY,
    site_stack: SiteStackOption = None,
    data_dir: Path | None,
    as_json: bool,
) -> None:
    """Show what has left the site, what it has refused, its budgets, and what the federation has gained it."""
    from edgetrain.cli.display.site_log import show_log

    document = _site(policy, data_dir, site_stack).log(last or None)
    if as_json:
        console.emit(document)
    else:
        show_log(document)


@group.command()
def confirm(
    *,
    example_epsilon: Annotated[
        float | None,
        typer.Option(help="The total for each example, against `max_example_epsilon`.", show_default=False),
    ] = None,
    epsilon: Annotated[
        float | None, typer.Option(help="The total for the whole site, against `max_epsilon`.", show_default=False)
    ] = None,
    policy: Policy = POLICY,
    site_stack: SiteStackOption = None,
    data_dir: Path | None,
) -> None:
    """Confirm all the privacy that the site has ever spent.
    After a new stack, a new folder or a restore, private work waits for this.
    """
    _site(policy, data_dir, site_stack).confirm(example_epsilon=example_epsilon, epsilon=epsilon)
    console.result("The site counts its privacy budget from there.")


@group.command("forget-training")
def forget_training(
    task: Annotated[str, typer.Argument(metavar="TASK", help="The task whose examples count as new.")],
    *,
    policy: Policy = POLICY,
    site_stack: SiteStackOption = None,
    data_dir: Path | None,
) -> None:
    """Start afresh with a whole test set.
    Figures are then too good for every model that has trained here before, or that continues one.
    """
    _site(policy, data_dir, site_stack).forget_training(task)
    console.result(f"All examples of task {task} count as new. Ask the operator to continue no earlier version.")


@group.command()
def pause(*, policy: Policy = POLICY, site_stack: SiteStackOption = None, data_dir: Path | None) -> None:
    """Refuse all work from now on, also work in progress."""
    _site(policy, data_dir, site_stack).pause()
    console.result_with_advice("The site is paused until `edgetrain site resume`.")


@group.command()
def resume(*, policy: Policy = POLICY, site_stack: SiteStackOption = None, data_dir: Path | None) -> None:
    """End a pause."""
    _site(policy, data_dir, site_stack).resume()
    console.result("The site works again.")


@group.command()
def approve(
    program: Annotated[
        str | None,
        typer.Argument(
            metavar="HASH",
            help="The program's hash, from the operator.",
            show_default="the last one offered, unless you were shown another",
        ),
    ] = None,
    *,
    task: Annotated[
        str | None, typer.Option("--task", help="Its task, if the policy has several.", show_default=False)
    ] = None,
    share: Annotated[
        list[str] | None,
        typer.Option(
            "--share",
            metavar="NAME",
            help="Also add this to the task's `shares` in the policy, such as `sums`. Repeat it for several.",
            show_default="asked in a terminal, if the task needs any",
        ),
    ] = None,
    policy: Policy = POLICY,
    site_stack: SiteStackOption = None,
    data_dir: Path | None,
) -> None:
    """Allow a program that the policy does not name.
    A program can put data into its update, so approve only one that you trust.
    """
    # A task's `shares` list what may leave the site. `confirm_share` asks the owner before a missing one is added.
    approved = _site(policy, data_dir, site_stack).approve(program, task=task, share=share or (), confirm=confirm_share)
    console.result(f"Program {approved} is approved.")


@group.command()
def key(
    *,
    renew: Annotated[
        bool, typer.Option("--renew", help="Replace the key first. All peers then have to pin the new one.")
    ] = False,
    policy: Policy = POLICY,
    site_stack: SiteStackOption = None,
    data_dir: Path | None,
) -> None:
    """Print the site's public key. Give it to your partners yourself, and not through the operator."""
    console.result(_site(policy, data_dir, site_stack).key(renew=renew))


@group.command()
def peer(
    name: Annotated[str, typer.Argument(metavar="NAME", help="The partner's site.", show_default=False)],
    key: Annotated[
        str | None, typer.Argument(metavar="KEY", help="What `edgetrain site key` prints there.", show_default=False)
    ] = None,
    *,
    remove: Annotated[bool, typer.Option("--remove", help="Unpin it. Give no key.")] = False,
    policy: Policy = POLICY,
    site_stack: SiteStackOption = None,
    data_dir: Path | None,
) -> None:
    """Pin a partner's key in the policy. The site then uses secure aggregation with its peers,
    and works only with all of them.
    """
    # Exactly one of KEY and `--remove` has to be given.
    if remove == (key is not None):
        raise UsageError(f"expected either the KEY of {name}, or --remove")
    site = _site(policy, data_dir, site_stack)
    # The peer's key before and after the change decides the message.
    earlier = site.policy.peers.get(name)
    if key is None:
        site.unpin(name)
    else:
        site.peer(name, key)
    current = site.policy.peers.get(name)
    if current is None:
        done = "Unpinned"
    elif earlier in (None, current):
        done = "Pinned"
    else:
        done = "Replaced the key of"
    console.result(f"{done} {name}. Peers of {site.policy.name}: {', '.join(site.policy.peers) or 'none'}.")


@group.command()
def peers(*, policy: Policy = POLICY) -> None:
    """List the pinned peers with their keys."""
    pinned = _site(policy, None, None).policy.peers
    for name, key in pinned.items():
        console.result(f"{name} {key}")
    if not pinned:
        console.note("The site has no peers: `edgetrain site peer NAME KEY` pins one.")


@group.command()
def approvals(
    *, policy: Policy = POLICY, site_stack: SiteStackOption = None, data_dir: Path | None, as_json: bool
) -> None:
    """List the programs that may run on your data."""
    document = _site(policy, data_dir, site_stack).approvals()
    if as_json:
        console.emit(document)
        return
    for approval in document.approvals:
        origin = "the policy" if approval.by == "policy" else "site approve"
        console.result(f"{approval.program}  task {approval.task}, by {origin}")
    if not document.approvals:
        console.note("No program may run: `edgetrain site approve` allows one.")


@group.command()
def withdraw(
    program: Annotated[str, typer.Argument(metavar="HASH", help="The program's hash.", show_default=False)],
    *,
    task: Annotated[str | None, typer.Option("--task", help="Its task.", show_default="all")] = None,
    policy: Policy = POLICY,
    site_stack: SiteStackOption = None,
    data_dir: Path | None,
) -> None:
    """Take back the approval of a program. That holds at once, also for work in progress."""
    _site(policy, data_dir, site_stack).withdraw(program, task=task)
    console.result(f"Program {program} is no longer approved.")


@group.command()
def model(
    run: Annotated[
        str | None,
        typer.Argument(metavar="RUN", help="The run's id.", show_default="the last in which the site trained"),
    ] = None,
    *,
    out: Annotated[
        Path | None, typer.Option(metavar="FILE", help="The file to write.", show_default="RUN.safetensors")
    ] = None,
    save: Annotated[
        Path | None,
        typer.Option(
            metavar="DIR", help="Write the whole model into this folder, for `edgetrain predict`.", show_default=False
        ),
    ] = None,
    shared: Annotated[
        Path | None,
        typer.Option(
            metavar="DIR",
            help="For --save with the site's own network: a folder with the run's shared model.",
            show_default="fetched from the operator",
        ),
    ] = None,
    personal: Annotated[
        bool | None,
        typer.Option(
            "--personal/--no-personal",
            help="Save the site's own model of a personalised run, or the shared one.",
            show_default="its own, if it has one",
        ),
    ] = None,
    policy: Policy = POLICY,
    site_stack: SiteStackOption = None,
    data_dir: Path | None,
) -> None:
    """Save the model that this site has helped to train: its weights, or with --save all of it."""
    file = _site(policy, data_dir, site_stack).model(run, out, save=save, shared=shared, personal=personal)
    # A pipe or a device may be standard output, where the message would end up among the model's bytes.
    if not is_stream(file):
        console.result(f"Wrote {file}.")


@group.command()
def leave(*, policy: Policy = POLICY, site_stack: SiteStackOption = None, data_dir: Path | None) -> None:
    """Leave the federation, and delete the site's key. The audit log stays."""
    site = _site(policy, data_dir, site_stack)
    site.leave()
    console.result(f"Site {site.policy.name} has left.")


def _site(policy: Path, data_dir: Path | None, stack: str | None) -> "Site":
    """Return the Python API of the site that the policy's file describes.

    `data_dir` is the value of `--data-dir`, and `stack` that of `--stack`. None selects their defaults.
    """
    from edgetrain.sdk.sites.owner import open_site

    return open_site(policy, data_dir=data_dir, stack=stack, progress=console)
