"""Declare the route with which administrators read central trainings.

The CDK stack deploys the route and its grants from this declaration, and the OpenAPI description is generated
from it (`routes/base.py`). `list_trainings.py` answers the requests.
"""

from typing import Final

from edgetrain import limits
from edgetrain.aws.grants import Access, Objects
from edgetrain.aws.key_patterns import TRAINING_FILES, TRAINING_RECORDS
from edgetrain.server.api import queries
from edgetrain.server.api.routes.base import RUNS, STORED, ApiRoute, Needs, Reply
from edgetrain.server.api.runs.routes import WATCHERS
from edgetrain.server.api.trainings.messages import TrainingList

ROUTES: Final[dict[str, ApiRoute]] = {
    # The positional arguments are the method and path, the group and the title in the OpenAPI description, the
    # successful replies, and the codes of the errors. `STORED` is the error for unavailable storage.
    "ListTrainings": ApiRoute(
        "GET /trainings",
        "runs",
        "Central trainings with their results, newest first (administrators)",
        {200: Reply("One page", TrainingList)},
        ("not_an_admin", *STORED),
        # Every person's token has one of these scopes, so the function itself checks for an administrator.
        scopes=WATCHERS,
        query=queries.TrainingsQuery,
        # The function cannot read a training's report, which has images of the test set.
        needs=Needs(
            function="Control",
            access=Access(runs=Objects(reads=TRAINING_RECORDS, lists=(TRAINING_FILES,))),
            variables=(RUNS,),
            # A training that has stored no outcome has the status of its execution.
            other_executions=(("CentralTraining", "DescribeExecution"),),
            rate=limits.OPERATOR_RATE,
            burst=limits.OPERATOR_BURST,
        ),
    ),
}
