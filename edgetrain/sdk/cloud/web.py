"""`Deployment.web`: the published web app."""

from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING

from edgetrain.arguments.calls import word_for_python
from edgetrain.common.text.paths import from_home

if TYPE_CHECKING:
    from edgetrain.cloud.session import Session
    from edgetrain.documents.general import PublishedDocument


# The methods import their modules late, so that creating a `Web` loads none of them.
@word_for_python()
class Web:
    """The files of the web app. Every method raises `NotDeployed` if the deployment has no web site."""

    def __init__(self, session: "Session") -> None:
        """Create `Deployment.web`. Programs use that attribute, and do not call this.

        Args:
            session: The connection to the deployment.
        """
        self._session = session

    def publish(self, dist: str | Path | None = None) -> "PublishedDocument":
        """Upload the changed files with the deployment's settings. The result has the `url`.

        Args:
            dist: A folder with a built web app. Default: the application's, which is built if its sources changed.

        Raises:
            NodeMissing: Building needs Node.js, which is not installed.
        """
        from edgetrain.operating.setup.web_site import publish_site

        session = self._session
        # `from_home` expands a leading `~`.
        return publish_site(session.connection, session.reporter.note, None if dist is None else from_home(dist))

    def serve(self, on_ready: Callable[[str], None] | None = None) -> None:
        """Serve the web app to this machine's browsers until the call is interrupted.

        This is for a deployment with `-c cloudfront=no`.

        Args:
            on_ready: Is called with the URL as soon as that answers. Default: it is printed as a note.

        Raises:
            UsageError: The deployment has CloudFront.
            PortInUse: Another program uses the deployment's `web_port`.
        """
        from edgetrain.operating.setup.local_site import serve_site

        serve_site(self._session.connection, on_ready or self._session.reporter.note)

    def remove(self) -> "PublishedDocument":
        """Delete the published files, so that their bucket can be deleted with the stack."""
        from edgetrain.operating.setup.web_site import empty_site

        return empty_site(self._session.connection)
