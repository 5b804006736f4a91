"""`make test-aws`: deploy with a separate prefix, run the tests marked `account`, delete everything,
and update the documentation.

The AWS account is that of the usual settings. The maximum cost is printed
and must be confirmed before anything is deployed. If the process is killed, `--tear-down PREFIX` deletes its stacks.
With a second account, the tests also deploy a site there.
"""

import argparse
import os
import re
import secrets
import subprocess
import sys
from collections.abc import Sequence
from datetime import UTC, datetime

import pytest
from boto3.session import Session

from edgetrain.cli.doctor.account import Wanted, of_the_account
from edgetrain.cli.interrupts import signals_interrupt, uninterrupted
from edgetrain.cli.options import CloudName
from edgetrain.cloud.connection import Connection
from edgetrain.cloud.removal import list_deployed_stacks, remove
from edgetrain.deployment.naming import PREFIX_VARIABLE
from edgetrain.errors import EdgetrainError, UsageError
from edgetrain.server.reports import prices
from tests.account import page
from tests.account.estimate import estimate, total
from tests.account.second import remove_site
from tests.account.stacks import arm_prefix, deploy
from tests.helpers.cloud.session import say
from tests.helpers.cloud.target import (
    AWS,
    SITE_PROFILE_VARIABLE,
    SITE_REGION_VARIABLE,
    TARGET_VARIABLE,
    account,
    site_account,
    whole_allowance,
)

#: Stacks are deleted only if their prefix has this form.
OURS = re.compile(r"Test[0-9a-f]{8}")
NEEDED = ("region", "credentials", "bootstrap", "own bootstrap")
PLACE = "tests/integration"
#: Timeout for one test in seconds. Functions have cold starts, and maps take seconds to begin.
TIMEOUT = 1_800
DONE = 0
FAILED = 1
REFUSED = 2
INTERRUPTED = 130


def main(arguments: Sequence[str]) -> int:
    """Return 0 if all tests passed and everything was deleted, 1 if not, 2 if nothing was deployed,
    and 130 after Ctrl-C.
    """
    options = _options(arguments)
    connection = account()
    os.environ |= {SITE_PROFILE_VARIABLE: options.site_profile or "", SITE_REGION_VARIABLE: options.site_region or ""}
    try:
        owner = site_account()
        if options.tear_down is not None:
            return _tear_down(connection, options.tear_down)
        prefix = f"Test{secrets.token_hex(4)}"
        where = _where(connection, with_endpoints=not options.no_endpoints)
        if owner is not None:
            _check_second(owner, connection)
        if not _agreed(connection, owner, where, prefix, options):
            return REFUSED
    except EdgetrainError as error:
        say(f"edgetrain: {error}")
        return REFUSED
    except KeyboardInterrupt:
        say("\nnothing was made")
        return REFUSED
    return _session(connection, where, prefix, options)


def _options(arguments: Sequence[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="make test-aws ARGS='...'", description=__doc__, allow_abbrev=False)
    parser.add_argument("--yes", action="store_true", help="do not ask (for scripts)")
    parser.add_argument("--most-dollars", type=float, default=1.0, metavar="DOLLARS", help="refuse to cost more (1)")
    parser.add_argument("--only", metavar="EXPRESSION", help="as pytest's -k: these tests alone")
    parser.add_argument("--no-endpoints", action="store_true", help="leave out what needs Docker and serverless quota")
    parser.add_argument("--tear-down", metavar="PREFIX", help="delete what a session left that was killed")
    parser.add_argument("--site-profile", metavar="PROFILE", help="a second account, for the tests of sites")
    parser.add_argument("--site-region", metavar="REGION", help="the region of its site; best another one")
    options = parser.parse_args(arguments)
    if bool(options.site_profile) != bool(options.site_region):
        parser.error("--site-profile and --site-region: expected both, or neither")
    return options


def _where(connection: Connection, *, with_endpoints: bool = False) -> str:
    """Return the region, after checking that the account is ready for a deployment.

    Raises:
        UsageError: a region, credentials or the CDK's bootstrap stack is missing; the message says what to do.
    """
    for finding in of_the_account(connection, Wanted(max_concurrency=1, serverless_concurrency=1, endpoints=1)):
        if with_endpoints and "serverless" in finding.what and finding.level == "fail":
            raise UsageError(f"{finding.what}: {finding.found}: request an increase, or pass --no-endpoints")
        if finding.what in NEEDED and finding.level == "fail":
            raise UsageError(f"{finding.what}: {finding.found}: {finding.do}")
    return str(connection.region or Session().region_name)


def _check_second(owner: Connection, first: Connection) -> None:
    """Raise `UsageError` unless the second account is ready for a deployment, and is not the first one."""
    try:
        _where(owner)
    except UsageError as error:
        raise UsageError(f"the second account: {error}") from error
    if owner.account == first.account:
        raise UsageError(f"--site-profile is of account {owner.account}: expected another one than the operator's")


def _agreed(
    connection: Connection, owner: Connection | None, where: str, prefix: str, options: argparse.Namespace
) -> bool:
    """Print the planned resources and the maximum cost.

    Return whether it is within the limit and confirmed by the user.
    """
    who = connection.client("sts").get_caller_identity()
    at = f" ({connection.endpoint})" if connection.endpoint else ""
    say(f"account {who['Account']}{at}, region {where}, as {who['Arn']}")
    say(
        f"stacks with the prefixes {prefix} and {arm_prefix(prefix)}: "
        "made for the tests, deleted after them with all their data\n"
    )
    if owner is not None:
        say(f"second {owner.account_and_region()}: a site and two buckets with the prefix {prefix}, deleted likewise\n")
    lines = estimate(whole_allowance())
    for line in lines:
        say(f"  {line.what:36} {line.dollars:8.4f} $   {line.arithmetic}")
    dollars = total(lines)
    say(
        f"  {'at most':36} {dollars:8.4f} $   by the list prices of {prices.REGION}, {prices.DATE}, "
        "without the free tier.\n"
        "  Not counted: logs and traces, and the files that stay in the bootstrap's bucket (a few cents a month). "
        "More runs than\n"
        "  these are not started.\n"
    )
    if dollars > options.most_dollars:
        say(f"that is more than --most-dollars {options.most_dollars:g}: nothing was made")
        return False
    if options.yes:
        return True
    if not sys.stdin.isatty():
        say("nobody is there to agree to it: pass --yes")
        return False
    agreed = input("Type the account's number to go on: ").strip() == who["Account"]
    if agreed and owner is not None:
        agreed = input("Type the second account's number: ").strip() == owner.account
    if not agreed:
        say("nothing was made")
    return agreed


def _session(connection: Connection, where: str, prefix: str, options: argparse.Namespace) -> int:
    recorder = page.Recorder()
    code = FAILED
    os.environ |= {TARGET_VARIABLE: AWS, PREFIX_VARIABLE: prefix}
    if not connection.endpoint:
        os.environ["EDGETRAIN_CLOUD"] = CloudName.AWS  # for tests that run commands
    with signals_interrupt():
        try:
            deploy(connection, prefix, with_site=bool(options.site_profile), with_endpoints=not options.no_endpoints)
            only = ["-k", options.only] if options.only else []
            ended = pytest.main(["-p", "no:cacheprovider", f"--timeout={TIMEOUT}", *only, PLACE], plugins=[recorder])
            code = {pytest.ExitCode.OK: DONE, pytest.ExitCode.INTERRUPTED: INTERRUPTED}.get(ended, FAILED)
        except subprocess.CalledProcessError as error:
            say(f"edgetrain: the stacks did not deploy (exit code {error.returncode})")
        except KeyboardInterrupt:
            code = INTERRUPTED
        finally:
            with uninterrupted():
                left = _tear_down(connection, prefix)
    day = datetime.now(UTC).date().isoformat()
    page.write(recorder.outcomes, page.CLOUDS[0 if connection.endpoint else 1], f"{day}, {where}")
    say(f"written: {page.PAGE}")
    return code or left


def _tear_down(connection: Connection, prefix: str) -> int:
    """Delete everything with this prefix, and print what remains."""
    if not OURS.fullmatch(prefix):
        say(f"edgetrain: --tear-down is {prefix!r}: expected the prefix of a session here, such as Test0123abcd")
        return REFUSED
    left: list[str] = []
    for one in (prefix, arm_prefix(prefix)):
        left += remove(connection, one, say)
        left += [
            f"stack {name} is there"
            for name in list_deployed_stacks(connection, one)
            if not any(name in leftover for leftover in left)
        ]
    again = f"--tear-down {prefix}"
    if (owner := site_account()) is not None:
        left += remove_site(owner, prefix)
        again += f" --site-profile {os.environ[SITE_PROFILE_VARIABLE]} --site-region {owner.region}"
    for leftover in left:
        say(f"left: {leftover}")
    say("nothing is left" if not left else f"try again: make test-aws ARGS='{again}'")
    return FAILED if left else DONE


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
