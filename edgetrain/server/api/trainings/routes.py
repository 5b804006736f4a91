"""The route with which administrators read central trainings."""

from typing import Final

from edgetrain import limits
from edgetrain.common.grants import Access, Objects
from edgetrain.common.key_patterns import TRAINING_FILES, TRAINING_RECORDS
from edgetrain.server.api import queries
from edgetrain.server.api.routes.base import RUNS, STORED, ApiRoute, Function, Reply
from edgetrain.server.api.runs.routes import WATCHERS
from edgetrain.server.api.trainings.messages import TrainingList

ROUTES: Final[dict[str, ApiRoute]] = {
    "ListTrainings": ApiRoute(
        "GET /trainings",
        "runs",
        "Central trainings with their results, newest first (administrators)",
        {200: Reply("One page", TrainingList)},
        ("not_an_admin", *STORED),
        scopes=WATCHERS,
        query=queries.TrainingsQuery,
        # It cannot read a training's report, which has images of the test set.
        function=Function(
            access=Access(runs=Objects(reads=TRAINING_RECORDS, lists=(TRAINING_FILES,))),
            variables=(RUNS,),
            executions=("DescribeExecution",),
            machine="CentralTraining",
            rate=limits.OPERATOR_RATE,
            burst=limits.OPERATOR_BURST,
        ),
    ),
}
