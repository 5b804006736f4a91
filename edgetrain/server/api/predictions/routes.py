"""Declare the API's routes for predictions, and for the description of their input.

This is only data, from which the deployment and the OpenAPI document are made. The positional arguments of `ApiRoute`
are: the method and path, the group in that document, the title, the successful replies by status, the codes of its
errors, the description, and the scopes of which a token needs one. `STORED`, `OF_TASK` and `OF_ENDPOINT` are groups of
error codes: for unavailable storage, for that or an unknown task, and for a failing SageMaker endpoint.

A task's *live* version is the one that answers predictions. An *instance* is one example in a request, and a *window*
is one that is cut from a log or a sound.
"""

from typing import Final

from edgetrain import limits
from edgetrain.aws import key_patterns
from edgetrain.aws.grants import Access, Objects
from edgetrain.contracts.prediction_files import FileAnswers
from edgetrain.contracts.predictions import PredictionsReply
from edgetrain.contracts.scopes import PERSON
from edgetrain.server.api import samples
from edgetrain.server.api.predictions import messages
from edgetrain.server.api.routes.base import (
    CHANGES_NOTHING,
    MODELS,
    OF_ENDPOINT,
    OF_TASK,
    RUNS,
    STORED,
    ApiRoute,
    Examples,
    Needs,
    Records,
    Reply,
    with_etag,
)

#: `PERSON` is the scope that the token of every signed-in person has, and that of a machine user never.
PREDICTORS: Final = ("predict", PERSON, "admin")
FOR_PREDICTORS: Final = "For everyone who has signed in, and machine users with the scope `predict` or `admin`."

_FILES: Final = (key_patterns.PREDICTION_FILES,)
#: After a file's last piece, the function invokes itself to read the file, and to have an endpoint answer it.
#: It cannot read a model's weights.
PREDICTION_FILES: Final = Needs(
    function="PredictionFiles",
    access=Access(
        runs=Objects(reads=_FILES, writes=_FILES, lists_versions=_FILES, deletes_versions=_FILES),
        models=Objects(
            reads=(
                key_patterns.SERVED,
                key_patterns.VERSION_SPECS,
                key_patterns.DETECTORS,
                key_patterns.ONNX_SPECS,
                key_patterns.VERSION_REFERENCES,
            )
        ),
    ),
    variables=(RUNS, MODELS, "ENDPOINTS", "SHARED_ENDPOINT"),
    # A site reads the same formats: tables, workbooks, logs and sound.
    extras=("site",),
    # A log is read as a whole.
    memory_mb=limits.LAMBDA_NEW_ACCOUNT_MEMORY_MB,
    seconds=limits.LAMBDA_TIMEOUT_SECONDS,
    invokes_endpoints=True,
    works_in_background=True,
    rate=limits.PREDICTION_RATE,
    burst=limits.PREDICTION_BURST,
)
#: `FIRST_VERSIONS` has the versions that endpoints serve before any promotion.
DESCRIBES_TASKS: Final = Needs(
    function="Predictions",
    variables=(MODELS, RUNS, "FIRST_VERSIONS"),
    # Manifests, the records of `OPENNESS` and those of runs show whether a version is open.
    access=Access(
        models=Objects(
            reads=(*key_patterns.INTERFACES, key_patterns.SERVED, *key_patterns.OPENNESS), lists=(key_patterns.MODELS,)
        ),
        runs=Objects(reads=(key_patterns.RUN,)),
    ),
)
OWN_FILE: Final = Records(why_not="it concerns only the caller's own file, which is not kept")

ROUTES: Final[dict[str, ApiRoute]] = {
    # The arguments of `with_etag` describe the reply 200, its body, its ETag and the reply 304.
    "ListServedTasks": ApiRoute(
        "GET /predictions",
        "predictions",
        "Tasks that answer",
        {200: Reply("All tasks with a live version", messages.ServedTasks, example={"tasks": [samples.SERVED]})},
        STORED,
        FOR_PREDICTORS,
        PREDICTORS,
        needs=DESCRIBES_TASKS,
    ),
    "GetServedTask": ApiRoute(
        "GET /predictions/{task}",
        "predictions",
        "The input and the answers of a task",
        with_etag(
            "The description of the live version",
            messages.ServedTask,
            "Strong: the SHA-256 of the body",
            "Not modified",
            example=samples.INTERFACE,
        ),
        OF_TASK,
        FOR_PREDICTORS,
        PREDICTORS,
        needs=DESCRIBES_TASKS,
    ),
    "MakePredictions": ApiRoute(
        "POST /predictions",
        "predictions",
        "Predict with a task's live version",
        {
            200: Reply(
                "One answer for each instance or window, in their order",
                PredictionsReply,
                {"X-Model-Version": "The version that has answered"},
                Examples(samples.ANSWERS),
            )
        },
        ("input_invalid", "input_too_large", "input_type", "task_not_found", *OF_ENDPOINT),
        f"JSON, a CSV file with a header, or one image or sound: at most {limits.PREDICTION_BYTES} bytes, "
        f"the task's `most_instances`, and for a model with a tokenizer {limits.PREDICTION_TOKENS} tokens. "
        "Send a CSV file that is not UTF-8 as `application/octet-stream`. The input is neither stored nor logged. "
        f"{FOR_PREDICTORS}",
        PREDICTORS,
        query=messages.PredictionQuery,
        body=messages.PredictionRequest,
        example=Examples({name: {"instances": [one]} for name, one in samples.INSTANCES.items()}),
        files=(
            "text/csv",
            "image/jpeg",
            "image/png",
            "audio/wav",
            "audio/flac",
            "audio/ogg",
            "audio/mpeg",
            "application/octet-stream",
        ),
        # Its calls are left out of the record of changes, which otherwise has those of every POST.
        records=CHANGES_NOTHING,
        # The memory is the amount that comes with one whole vCPU.
        needs=Needs(
            function="Predictions",
            variables=("ENDPOINTS", "SHARED_ENDPOINT"),
            rate=limits.PREDICTION_RATE,
            burst=limits.PREDICTION_BURST,
            memory_mb=limits.LAMBDA_VCPU_MB,
            invokes_endpoints=True,
        ),
    ),
    "SendFilePiece": ApiRoute(
        "POST /prediction-files/{file}",
        "files",
        "Send a piece of a file for predictions",
        {204: Reply("The piece is stored. After the last one, the live version begins to answer")},
        ("input_invalid", "input_too_large", "input_type", "prediction_file_not_found", *STORED),
        f"The file is read as by `edgetrain predict`, and may have {limits.PREDICTION_FILE_BYTES} bytes. "
        f"Send its pieces in their order, each of at most {limits.PREDICTION_BYTES} bytes, and with the same query "
        f"except for `offset`. A piece may be repeated. The file is deleted as soon as it is whole. {FOR_PREDICTORS}",
        PREDICTORS,
        query=messages.FilePieceQuery,
        files=("application/octet-stream",),
        records=OWN_FILE,
        needs=PREDICTION_FILES,
    ),
    "GetFileAnswers": ApiRoute(
        "GET /prediction-files/{file}",
        "files",
        "A part of a file's answers",
        {
            200: Reply(
                "The answers, in their order",
                FileAnswers,
                example={**next(iter(samples.ANSWERS.values())), "version": 1, "is_last": True},
            ),
            202: Reply("This part is not ready yet: ask again"),
        },
        (
            *("input_invalid", "input_too_large", "input_type", "prediction_file_not_found", "version_changed"),
            *OF_TASK,
            *OF_ENDPOINT,
        ),
        "Only its sender gets them. Ask for one part after the other, until `is_last`. "
        "An error refuses the whole file, also after earlier parts.",
        PREDICTORS,
        query=messages.FileAnswersQuery,
        needs=PREDICTION_FILES,
    ),
    "DeletePredictionFile": ApiRoute(
        "POST /prediction-files/{file}/delete",
        "files",
        "Delete a file and its answers",
        {204: Reply("Nothing of the file is stored, and the work on it ends")},
        ("prediction_file_not_found", *STORED),
        "Without this request, they are deleted within two hours.",
        PREDICTORS,
        records=OWN_FILE,
        needs=PREDICTION_FILES,
    ),
}
