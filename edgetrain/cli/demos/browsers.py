"""`edgetrain demo edge`: a federation of Lambda functions and browsers, in a separate embedded cloud.

Functions train on imported digits. Two automated browsers draw their own digits in the web app, and join the same run.
`demo_edge` is the command, `demonstrate` has the steps, and `learn_page.py` operates the page through Playwright.

A run's input counts browsers as *devices*. `Steps` prints the numbered steps, and each step's `say` prints a line below
its title. A `Federation` has the stores of a deployment. `program` is the path of a browser on this machine.
"""

import secrets
import shutil
import sys
import time
from contextlib import ExitStack
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Final

import typer

from edgetrain.cli import console
from edgetrain.cli.browser import PROGRAMS, browser, find_browser, playwright_or_raise
from edgetrain.cli.demos.federation import CLOUD, TASK, deployed_cloud, spread
from edgetrain.cli.demos.learn_page import LearnPage
from edgetrain.cli.demos.see import DESKTOP, PHONE
from edgetrain.cli.demos.see_page import open_tab, signed_in
from edgetrain.cli.interrupts import signals_interrupt
from edgetrain.cli.sharing import check_own, shared, until_interrupted
from edgetrain.cli.steps import Say, Steps
from edgetrain.common.whole_files import save_file
from edgetrain.common.whole_folders import make_folder
from edgetrain.errors import Interrupted, NetworkMissing

if TYPE_CHECKING:
    from edgetrain.cloud.federation import Federation

#: The stacks of a federation with browsers; their dependencies are deployed with them.
STACKS: Final = ("EdgetrainFederated", "EdgetrainEdge")
#: The name of the account with which all browsers sign in.
PERSON: Final = "ada"
#: Share of each client's examples that it keeps for testing, and the number of clients that test each model.
HELD_OUT = 0.2
TESTERS = 10
#: A round waits for this many browsers, or this many seconds. The run has enough rounds for browsers that join later.
DEVICES = 2
SECONDS = 20
ROUNDS = 500
#: The digits that each of the two browsers draws. It draws each of them twice.
DRAWN: Final = ("0127", "3467")
#: The number of rounds that both browsers take part in before the screenshots.
STAY_ROUNDS: Final = 3
#: Playwright's options for the emulated phone. `PHONE` and `DESKTOP` are the sizes of the two windows.
TOUCH: Final = {"color_scheme": "dark", "device_scale_factor": 2, "is_mobile": True, "has_touch": True}
#: The time-out of each action on a page.
PATIENCE_MS: Final = 90_000

NEXT: Final = """\
Try next: a cloud that keeps running, with accounts for other people:
  edgetrain up --detach
  edgetrain data import --task digits --clients 20
  edgetrain users invite NAME
  edgetrain federate --task digits --rounds 50 --devices 2
  edgetrain web share
  edgetrain down"""


def demo_edge(
    *,
    out: Annotated[Path, typer.Option(help="Folder for screenshots.")] = Path("build/demo-edge"),
    stay: Annotated[
        bool | None,
        typer.Option(
            "--stay/--no-stay",
            help="Keep running until Ctrl-C, so that other browsers can join.",
            show_default="stay in a terminal",
        ),
    ] = None,
    host: Annotated[
        str | None,
        typer.Option(help="This machine's address on the network, for phones.", show_default="detected"),
    ] = None,
) -> None:
    """Teach a model your handwriting, together with others, on this machine.

    Starts a separate embedded cloud, in which Lambda functions train on handwritten digits.
    Two automated browsers draw digits and join the training.
    Then your own browser can join, and phones on the same network. Does not affect a cloud that is already running.
    """
    make_folder(out)
    try:
        with signals_interrupt():
            demonstrate(out.absolute(), host, stays=sys.stdout.isatty() if stay is None else stay)
    except KeyboardInterrupt as error:
        raise Interrupted("interrupted: the demo's cloud is stopped") from error
    console.result(NEXT)


def demonstrate(out: Path, host: str | None, *, stays: bool) -> None:
    """Run all steps and write the screenshots to `out`. All processes end with it, also after an error.

    With `stays`, the cloud keeps running until Ctrl-C, so that people can join. `host` is this machine's address on the
    network, or None to detect it.
    """
    from edgetrain.cloud.connection import Connection
    from edgetrain.cloud.federation import connect
    from edgetrain.contracts.run_input import ADMINS
    from edgetrain.importing.client_tests import hold_out
    from edgetrain.operating.setup.finishing import set_up
    from edgetrain.operating.users.accounts import invite
    from edgetrain.operating.users.sign_in import connect_sign_in
    from edgetrain.server.state.starting import start_or_resume

    # A wrong address or a missing Playwright is reported now, before the slow steps.
    if host is not None:
        check_own(host)
    program = find_browser()
    if program is not None:
        playwright_or_raise()
    # `deployed_cloud` runs the first two steps, and four follow here.
    steps = Steps(6)
    with ExitStack() as running:
        cloud = deployed_cloud(running, steps, out, STACKS)
        connection = Connection.embedded(cloud.endpoint)
        federation = connect(connection)
        with steps.step("Import handwritten digits for clients that are Lambda functions") as say:
            spread(federation, say)  # splits the digits unevenly over the clients, and imports them
            hold_out(federation, TASK, HELD_OUT, seed=0)
        with steps.step("Build and publish the web app, and create an account") as say:
            url = str(set_up(connection, say, coco=False).web_url)
            # Easy to type on a phone.
            password = "-".join(["Learn", *(f"{secrets.randbelow(10_000):04}" for _ in range(2))])
            invite(connect_sign_in(connection), PERSON, password=password, groups=[ADMINS])
            say(f"{url}/ for {PERSON}, an account that may start and stop runs")
        with ExitStack() as browsers:
            # Drawing comes first: on a slow machine the functions would have trained the model before a browser joins.
            with steps.step("Draw digits in two browsers") as say:
                pages = _open_and_draw(browsers, program, url, password, say)
            with steps.step("Start a run, and join it") as say:
                run = start_or_resume(
                    federation,
                    {
                        "task": TASK,
                        "rounds": ROUNDS,
                        "cohort": {"lambda": 5, "device": DEVICES},
                        "device_wait_seconds": SECONDS,
                        "evaluation_clients": TESTERS,
                    },
                )
                say(f"{run.run_id}: 5 functions and {DEVICES} browsers in each round")
                if pages:
                    _wait_for_round(federation, run.run_id)
                    _learn(pages, out, say)
        if stays:
            _stay(cloud.endpoint, url, password, host)
    shutil.rmtree(out / CLOUD, ignore_errors=True)
    console.note("The demo's cloud is stopped.\n")


def _open_and_draw(browsers: ExitStack, program: str | None, url: str, password: str, say: Say) -> list[LearnPage]:
    """Open two browsers, one of them on an emulated phone, and draw digits in them.

    Without a browser there are no pages.
    """
    if program is None:
        say(f"no browser found ({', '.join(PROGRAMS)}): run `edgetrain demo edge --stay` to join with another browser")
        return []
    # These are the first five arguments of `signed_in`. Both pages use one browser process, with separate storage.
    account = (browsers.enter_context(browser(program)), url, PERSON, password, PATIENCE_MS)
    desktop = browsers.enter_context(signed_in(*account, {"viewport": DESKTOP}))
    phone = browsers.enter_context(signed_in(*account, {"viewport": PHONE, **TOUCH}))
    pages = [LearnPage(desktop.page), LearnPage(phone.page, by_finger=True)]
    for page, digits in zip(pages, DRAWN, strict=True):
        page.draw_all(digits)
        page.sketch(digits[2], slant=-0.1)  # left on the pad, for the model's guess
    return pages


def _wait_for_round(federation: "Federation", run_id: str) -> None:
    """Wait until the first round accepts browsers, but at most `SECONDS`.

    A browser that asked for work before that would ask again only after half a minute.
    """
    deadline = time.monotonic() + SECONDS
    while federation.tickets.opened(TASK, run_id) is None and time.monotonic() < deadline:
        time.sleep(0.2)


def _learn(pages: list[LearnPage], out: Path, say: Say) -> None:
    """Let both pages take part in `STAY_ROUNDS` rounds, print their results, and write three screenshots to `out`.

    A page's `report` is its table with one row for each round that it has taken part in.
    """
    for page in pages:
        page.join.click()
    for page in pages:
        # Row 0 is the table's header, so this waits for `STAY_ROUNDS` rounds.
        page.report.get_by_role("row").nth(STAY_ROUNDS).wait_for()
    for page, name in zip(pages, ("desktop", "phone"), strict=True):
        # The page lists the newest round first.
        first = page.rounds[-1]
        last = page.rounds[0]
        say(
            f"on the {name}: the model recognised {page.known(first)} % of the drawings before round {first}, "
            f"{page.known(last)} % before round {last}"
        )
        save_file(out / f"learn-{name}.png", page.page.screenshot(full_page=True))
    # The last screenshot shows the run's own page, with its table of rounds.
    watching = pages[0].page
    open_tab(watching, "Runs")
    watching.get_by_role("table", name="Runs").get_by_role("link").first.click()
    watching.get_by_role("table", name="Rounds").get_by_role("row").nth(STAY_ROUNDS).wait_for()
    save_file(out / "watch.png", watching.screenshot(full_page=True))
    say(f"screenshots: {out}/*.png")


def _stay(endpoint: str, url: str, password: str, host: str | None) -> None:
    """Share the web app on the network until Ctrl-C.

    `endpoint` is the embedded cloud's URL, and `url` the web app's. Without a network, only this machine can join.
    """
    console.note(f"\nJoin: open {url}/#handwriting - sign in as {PERSON} with the password {password}")
    with ExitStack() as sharing:
        try:
            sharing.enter_context(shared(endpoint, url, host, console.note))
        except NetworkMissing as error:
            console.note(f"Phones cannot join: {error}")
        until_interrupted("Press Ctrl-C to stop the cloud.", console.note)
