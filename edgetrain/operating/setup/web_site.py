"""Find a deployment's web site, and publish a built web app there.

A *bundle* is the files of a built web app. `flat` has the CloudFormation outputs of all stacks by their names. `say`
shows progress to the user.
"""

from collections.abc import Mapping
from dataclasses import asdict
from pathlib import Path
from typing import TYPE_CHECKING, Final

from edgetrain.cloud.outputs import not_deployed, parse_endpoints, read_outputs
from edgetrain.common.application.places import application_dir
from edgetrain.deployment.web_bundle import DIST, WEB, web_bundle
from edgetrain.documents.general import PublishedDocument
from edgetrain.errors import UsageError
from edgetrain.server.setup.web_site import CUSTOM_PAGE_STAYS, INDEX, Say, Site, SitePublisher, make_config

if TYPE_CHECKING:
    from edgetrain.cloud.connection import Connection

#: Outputs that a site needs.
NEEDED: Final = ("WebUrl", "WebBucket", "SignInUrl", "WebClientId")
#: The endings of files that are not published: source maps.
LEFT_OUT: Final = frozenset({".map"})


def parse_site(flat: Mapping[str, str], connection: "Connection | None" = None) -> Site:
    """Return the web site that the application's outputs describe.

    Raises:
        NotDeployed: an output is missing.
    """
    if missing := [name for name in NEEDED if name not in flat]:
        raise not_deployed("the web site is", missing, connection)
    return Site(
        url=flat["WebUrl"],
        bucket=flat["WebBucket"],
        # A deployment without CloudFront has no distribution.
        distribution=flat.get("DistributionId"),
        config=make_config(flat["SignInUrl"], flat["WebClientId"], parse_endpoints(flat)),
    )


def read_bundle(folder: Path) -> dict[str, bytes]:
    """Return key -> content for the files of a built web app, without hidden files and source maps.

    Raises:
        UsageError: the folder has no built web app.
    """
    if not (folder / INDEX).is_file():
        raise UsageError(f"{folder} has no {INDEX}: expected a built web app (`npm run build` in web/)")
    files = {}
    for path in folder.rglob("*"):
        name = path.relative_to(folder)
        is_hidden = any(part.startswith(".") for part in name.parts)
        if path.is_file() and not is_hidden and path.suffix not in LEFT_OUT:
            files[name.as_posix()] = path.read_bytes()
    return files


def connect_site(connection: "Connection") -> SitePublisher:
    """Return the publisher of a deployment's web site.

    Raises:
        NotDeployed: the web site is not deployed there.
    """
    site = parse_site(read_outputs(connection), connection)
    return SitePublisher(site, connection.client("s3"), connection.client("cloudfront"))


def publish_site(connection: "Connection", say: Say, dist: Path | None = None) -> PublishedDocument:
    """Publish the built web app in `dist`, or else that of the application, which is built if its sources changed.

    Raises:
        NotDeployed: the web site is not deployed there.
        UsageError: `dist` has no built web app.
        NodeMissing, BuildFailed: the web app cannot be built.
    """
    publisher = connect_site(connection)
    bundle = read_bundle(dist or web_bundle(application_dir(), say))
    # A page from any folder other than the application's own build is marked as the user's, so that `set_up_site` does
    # not replace it.
    is_custom = dist is not None and dist.resolve() != (application_dir() / WEB / DIST).resolve()
    return PublishedDocument(**asdict(publisher.publish(bundle, say, is_custom=is_custom)))


def set_up_site(connection: "Connection", say: Say) -> None:
    """Publish the application's web app, unless the user has published a page of their own.

    Such a page only gets the current `config.json`. Raises what `publish_site` does.
    """
    if not connect_site(connection).publish_unless_custom(lambda: read_bundle(web_bundle(application_dir(), say)), say):
        say(CUSTOM_PAGE_STAYS)


def empty_site(connection: "Connection") -> PublishedDocument:
    """Delete the published files. Raises `NotDeployed` if the web site is not deployed there."""
    return PublishedDocument(**asdict(connect_site(connection).remove()))
