"""`Deployment`: Edgetrain in a cloud, for programs and for the commands.

The class only puts the API together. Its methods come from one base class for each topic (`methods.py` in the topic's
folder), and its attributes, such as `models`, from the topics' `public.py`. All of them share one `Session`,
which has the connection to the cloud and the reporter. The base classes find it in `_session`.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING

from edgetrain.arguments.calls import word_for_python
from edgetrain.cloud.session import Session
from edgetrain.common.reporter import Reporter
from edgetrain.sdk.cloud.methods import CloudMethods
from edgetrain.sdk.cloud.web import Web
from edgetrain.sdk.data.methods import DataMethods
from edgetrain.sdk.feedback.public import Feedback
from edgetrain.sdk.fleet.public import Devices
from edgetrain.sdk.models.methods import PredictionMethods
from edgetrain.sdk.models.public import Models
from edgetrain.sdk.privacy.public import Privacy
from edgetrain.sdk.runs.methods import RunMethods
from edgetrain.sdk.schedules.public import Schedules
from edgetrain.sdk.sites.public import Sites
from edgetrain.sdk.users.public import Users

if TYPE_CHECKING:
    from edgetrain.cloud.connection import Connection


# Messages are written for the command line. This decorator wraps all public methods, including the inherited ones, so
# that their messages name Python calls in place of commands.
@word_for_python()
class Deployment(PredictionMethods, RunMethods, DataMethods, CloudMethods):
    """Edgetrain in a cloud, embedded or on AWS. `edgetrain.connect` and `edgetrain.up` return it.

    Attributes:
        models: Published model versions: list, download, promote, roll out.
        privacy: The spent epsilon and the budget of a task's data.
        devices: The fleet: enrol, list, revoke.
        schedules: Unattended retraining: set, list, run, remove.
        sites: Data owners that train in their own accounts: invite, list, describe, remove.
        users: People and machine users of the web app and the API: invite, add, token, remove.
        feedback: Corrected images: list, show, accept, reject.
        web: The web app's files: publish, remove.

    Examples:
        >>> imported = deployment.import_data(keras_model, name="mine", data=parts, test=(test_x, test_y))
        >>> result = deployment.federate("mine", rounds=2).wait()
        >>> deployment.models.show("mine").version == result.run.model.version
        True
    """

    def __init__(self, connect: "Callable[[], Connection]", reporter: Reporter) -> None:
        """Prepare a deployment without contacting it. Programs get one from `edgetrain.connect` or `edgetrain.up`.

        Args:
            connect: Returns the connection to the cloud. It is called when a method first needs it.
            reporter: Shows notes and progress bars.
        """
        self._session = Session(connect, reporter)
        self.models: Models = Models(self._session)
        self.privacy: Privacy = Privacy(self._session)
        self.devices: Devices = Devices(self._session)
        self.schedules: Schedules = Schedules(self._session)
        self.sites: Sites = Sites(self._session)
        self.users: Users = Users(self._session)
        self.feedback: Feedback = Feedback(self._session)
        self.web: Web = Web(self._session)
