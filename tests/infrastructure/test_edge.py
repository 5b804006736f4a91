"""The deployed API: its routes with their authorisation and rate limits,
and the functions with their grants and alarms.
"""

import json
from fnmatch import fnmatchcase
from typing import Any

import pytest

from edgetrain import keys
from edgetrain.errors import UsageError
from edgetrain.migrations.deployment.catalogue import FORMAT
from edgetrain.server.api.openapi import document, text_of
from stacks.project import PROJECT
from tests.helpers.templates.functions import ACTING, RECORDING, TICKS, UNTRACED
from tests.helpers.templates.reading import EDGE, INFERENCE, STACKS, Assembly, grants, short, text

#: Route -> its key, its rate limit per second and its burst limit.
ROUTES = {
    "MakePredictions": ("POST /predictions", 50, 100),
    "SendFilePiece": ("POST /prediction-files/{file}", 50, 100),
    "GetFileAnswers": ("GET /prediction-files/{file}", 50, 100),
    "DeletePredictionFile": ("POST /prediction-files/{file}/delete", 50, 100),
    "ListServedTasks": ("GET /predictions", 100, 200),
    "GetServedTask": ("GET /predictions/{task}", 100, 200),
    "DetectObjects": ("POST /detections", 50, 100),
    "SendFeedback": ("POST /feedback", 10, 20),
    "ListFeedback": ("GET /feedback/{task}", 100, 200),
    "GetFeedback": ("GET /feedback/{task}/{id}", 100, 200),
    "ReviewFeedback": ("POST /feedback/{task}/{id}/review", 100, 200),
    "ListRuns": ("GET /runs", 100, 200),
    "GetRun": ("GET /runs/{run}", 100, 200),
    "LaunchRun": ("POST /runs", 1, 5),
    "StopRun": ("POST /runs/{run}/stop", 100, 200),
    "GetLabels": ("GET /labels/{task}", 100, 200),
    "GetLatestModel": ("GET /models/{task}/latest", 100, 200),
    "ListModelVersions": ("GET /models/{task}/versions", 100, 200),
    "DownloadModel": ("GET /models/{task}/{version}/download", 100, 200),
    "ListTasks": ("GET /tasks", 100, 200),
    "GetNextTask": ("GET /tasks/next", 200, 400),
    "GetNextTaskByDevice": ("GET /device/tasks/next", 200, 400),
    "AddHeartbeat": ("POST /rounds/{id}/heartbeat", 200, 400),
    "AddHeartbeatByDevice": ("POST /device/rounds/{id}/heartbeat", 200, 400),
    "AddUpdate": ("POST /rounds/{id}/updates", 200, 400),
    "AddUpdateByDevice": ("POST /device/rounds/{id}/updates", 200, 400),
    "GetOutcome": ("GET /rounds/{id}/outcome", 100, 200),
    "AddEvaluation": ("POST /device/rounds/{id}/evaluation", 200, 400),
    "EnrolDevice": ("POST /device/enrolment", 5, 10),
    "GetDeviceModel": ("GET /device/models/{task}", 200, 400),
    "AddDeviceReport": ("POST /device/reports", 200, 400),
    "AddDeviceFeedback": ("POST /device/feedback", 200, 400),
    "GetSiteWork": ("GET /device/site/work", 200, 400),
    "GetSiteModel": ("GET /device/site/model", 100, 200),
    "GetSiteProgram": ("GET /device/site/program", 200, 400),
    "AddSiteAnswer": ("POST /device/site/answers", 200, 400),
    "DeclareSite": ("POST /device/site/declaration", 100, 200),
    "RemoveSite": ("POST /device/site/leave", 100, 200),
    "GetOpenapi": ("GET /openapi.json", 10, 20),
    "GetRunDetails": ("GET /runs/{run}/details", 100, 200),
    "WriteRunReport": ("POST /runs/{run}/report", 10, 50),
    "ListTrainings": ("GET /trainings", 10, 50),
    "PlanRun": ("POST /plans", 5, 20),
    "GetPlanOptions": ("GET /plans/options", 5, 20),
    "ListModels": ("GET /models", 100, 200),
    "StartPromotion": ("POST /models/{task}/promotions", 10, 50),
    "GetPromotion": ("GET /models/{task}/promotions/{id}", 10, 50),
    "RollOutModel": ("POST /models/{task}/rollout", 10, 50),
    "RollBackModel": ("POST /models/{task}/rollback", 10, 50),
    "ListDevices": ("GET /devices", 10, 50),
    "InviteDevice": ("POST /devices", 10, 50),
    "SuspendDevice": ("POST /devices/{device}/suspend", 10, 50),
    "ResumeDevice": ("POST /devices/{device}/resume", 10, 50),
    "RevokeDevice": ("POST /devices/{device}/revoke", 10, 50),
    "ListSites": ("GET /sites", 10, 50),
    "InviteSite": ("POST /sites", 10, 50),
    "RenameDevice": ("POST /devices/{device}/rename", 10, 50),
    "SuspendFleet": ("POST /fleets/{fleet}/suspend", 10, 50),
    "ResumeFleet": ("POST /fleets/{fleet}/resume", 10, 50),
    "RevokeFleet": ("POST /fleets/{fleet}/revoke", 10, 50),
    "SuspendSite": ("POST /sites/{site}/suspend", 10, 50),
    "ResumeSite": ("POST /sites/{site}/resume", 10, 50),
    "GetMonitoring": ("GET /monitoring", 10, 50),
    "GetState": ("GET /state", 10, 50),
    "GetVersionMonitoring": ("GET /models/{task}/{version}/monitoring", 10, 50),
    "SetSchedule": ("POST /schedules/{task}", 5, 20),
    "SetScheduleStages": ("POST /schedules/{task}/stages", 10, 50),
    "PauseSchedule": ("POST /schedules/{task}/pause", 5, 20),
    "ResumeSchedule": ("POST /schedules/{task}/resume", 5, 20),
    "CompareVersions": ("POST /models/{task}/comparisons", 5, 20),
    "ListChanges": ("GET /changes", 10, 50),
    "RevokeSite": ("POST /sites/{site}/revoke", 10, 50),
}
PUBLIC = {"GetOpenapi", "EnrolDevice"}
#: Suffix of a route that calls the same function as the route for people.
BY_DEVICE = "ByDevice"
DEVICES = {"GetDeviceModel", "AddDeviceReport", "AddDeviceFeedback", *(route for route in ROUTES if BY_DEVICE in route)}
DEVICES |= {
    "AddEvaluation",
    "GetSiteWork",
    "GetSiteProgram",
    "GetSiteModel",
    "AddSiteAnswer",
    "DeclareSite",
    "RemoveSite",
}
AUTHORISER = "AuthoriseDevice"
#: Function -> its routes, without the twins for devices.
SERVES = {
    "Predictions": "MakePredictions DetectObjects ListServedTasks GetServedTask",
    "PredictionFiles": "SendFilePiece GetFileAnswers DeletePredictionFile",
    "Feedback": "SendFeedback ListFeedback GetFeedback ReviewFeedback",
    "Viewing": "GetState ListRuns GetRun GetRunDetails ListModels ListModelVersions GetLatestModel GetLabels "
    "DownloadModel",
    "Control": "PlanRun GetPlanOptions LaunchRun StopRun WriteRunReport ListTrainings SetSchedule PauseSchedule "
    "ResumeSchedule CompareVersions StartPromotion GetPromotion",
    "RollOutModel": "RollOutModel RollBackModel SetScheduleStages",
    "Monitoring": "ListDevices ListSites GetMonitoring GetVersionMonitoring ListChanges",
    "Fleet": "InviteDevice InviteSite SuspendDevice ResumeDevice RevokeDevice RenameDevice SuspendFleet ResumeFleet "
    "RevokeFleet SuspendSite ResumeSite RevokeSite",
    "Rounds": "ListTasks GetNextTask AddHeartbeat AddUpdate AddEvaluation GetOutcome",
    "Devices": "GetDeviceModel AddDeviceReport AddDeviceFeedback",
    "Sites": "GetSiteWork GetSiteProgram GetSiteModel AddSiteAnswer DeclareSite RemoveSite",
    "Public": "EnrolDevice GetOpenapi",
}
SERVED_BY = {route: function for function, routes in SERVES.items() for route in routes.split()}
FUNCTIONS = [*SERVES, AUTHORISER, "ServeVersion", *TICKS]
#: Route -> the scope with which machine users reach it, besides that of people.
OWN_SCOPES = {
    **dict.fromkeys(("ListFeedback", "GetFeedback", "ReviewFeedback"), "review"),
    **dict.fromkeys(("ListRuns", "GetRun", "GetRunDetails", *SERVES["Control"].split()), "runs"),
    **dict.fromkeys(("ListModels", "ListModelVersions", "DownloadModel", "StartPromotion", "GetPromotion"), "release"),
    **dict.fromkeys(SERVES["RollOutModel"].split(), "release"),
    **dict.fromkeys((*SERVES["Fleet"].split(), *SERVES["Monitoring"].split()), "fleet"),
}
FEEDBACK = {"SendFeedback", "ListFeedback", "GetFeedback", "ReviewFeedback"}
CONTRIBUTING = FEEDBACK | {"ListTasks", "GetNextTask", "AddHeartbeat", "AddUpdate", "GetOutcome"}
MANIFEST = "models/*/manifest.json"
ONNX = "models/*/onnx.json"
COMPARISON = "models/*/comparison.json"
YARDSTICK = "models/*/yardstick.json"
LABELS = ("models/*/detector.json", "models/*/task.json", "models/*/served.json")
ROUND = tuple(f"runs/*/rounds/*/{name}.json" for name in ("cohort", "sealed", "closed", "evaluated", "reported"))
EXECUTIONS = (
    "arn:${AWS::Partition}:states:${AWS::Region}:${AWS::AccountId}:execution:${TrainingFederatedTraining.Name}:*"
)
ENDPOINTS = {"sagemaker:InvokeEndpoint ${SharedServerlessEndpoint}"}
PROGRAMS = ("GetObject ${ModelsBucket.Arn}", "ListBucket ${ModelsBucket.Arn}")
MODELS_OF_RUNS = "runs/*/globals/*.safetensors"
UPDATES = "runs/*/rounds/*/updates/*.safetensors"
ANSWERS = {f"states:SendTask{outcome} ${{TrainingFederatedTraining}}" for outcome in ("Success", "Heartbeat")}
COUNTS_UPDATES = {
    *(f"s3:{action} programs/*" if "List" in action else f"s3:{action}/programs/*" for action in PROGRAMS),
    *(f"s3:{action} ${{RunsBucket.Arn}}/{UPDATES}" for action in ("GetObject", "GetObjectVersion", "PutObject")),
    f"s3:ListBucket ${{RunsBucket.Arn}} {UPDATES}",
    *(f"s3:{action} ${{RunsBucket.Arn}}/uploads/*" for action in ("GetObject", "PutObject", "DeleteObjectVersion")),
    *(f"s3:{action} ${{RunsBucket.Arn}} uploads/*" for action in ("ListBucket", "ListBucketVersions")),
    *ANSWERS,
    *(f"dynamodb:{action} ${{LedgerTable.Arn}} OPEN#*" for action in ("GetItem", "UpdateItem")),
    *(f"dynamodb:{action} ${{LedgerTable.Arn}} TICKETS#*" for action in ("GetItem", "PutItem")),
    "dynamodb:PutItem ${LedgerTable.Arn} SPENT#*",
}
TALLIES = "runs/*/rounds/*/tallies/*.json"
RUN = "runs/*/run.json"
SERVED = "models/*/served.json"
INDEX = ("datasets/*/current.json", "datasets/*/index.json")
PUBLISHER = "${PublisherKey.Arn}"


def reads(bucket: str, *patterns: str) -> set[str]:
    """Return the grants to read these keys, and to learn that one is missing."""
    arn = f"${{{bucket}Bucket.Arn}}"
    return {grant for key in patterns for grant in (f"s3:GetObject {arn}/{key}", f"s3:ListBucket {arn} {key}")}


def rows(actions: str, *partitions: str) -> set[str]:
    return {
        f"dynamodb:{action} ${{LedgerTable.Arn}} {partition}" for action in actions.split() for partition in partitions
    }


OPENNESS = ("models/*/access.json", "models/*/manifest.sig", "models/*/lapse.json")
ENDS_SITE_WORK = ANSWERS | rows("GetItem BatchGetItem PutItem Query", "SITE-WORK#*")
READS_TASK_DEVICES = {
    *rows("Query", "REPORTERS#*", "CHECK-INS#*"),
    *rows("BatchGetItem", "CHECK-INS#*", "DEVICE-REPORTS", "DEVICES"),
    *rows("GetItem", "REPORTERS-PROGRESS"),
}
SHOWS_FLEET = {
    "s3:ListBucket ${ModelsBucket.Arn} programs/*",
    *rows("Query", "DEVICE-REPORTS", "ROLLOUTS", "SITE-WORK#*"),
    *rows("BatchGetItem", "CHECK-INS#*", "SOURCES"),
}
DELETES_FILES = {
    "s3:ListBucketVersions ${RunsBucket.Arn} predictions/*",
    "s3:DeleteObjectVersion ${RunsBucket.Arn}/predictions/*",
}
KEEPS_FILES = {*reads("Runs", "predictions/*"), "s3:PutObject ${RunsBucket.Arn}/predictions/*", *DELETES_FILES}
#: What a route needs, or a function that serves none, except for log and traces. Routes with the same needs stand once.
#: Listing a prefix finds the newest version, and tells missing keys.
GRANTS = {
    "MakePredictions": ENDPOINTS,
    # It cannot read a model's weights.
    "SendFilePiece": {*KEEPS_FILES, *reads("Models", *LABELS, ONNX, "models/*/reference.json"), *ENDPOINTS},
    "DetectObjects": {
        "s3:PutObject ${DataBucket.Arn}/incoming/*",
        *ENDPOINTS,
    },
    "SendFeedback": {
        *(f"s3:GetObject ${{DataBucket.Arn}}/{prefix}" for prefix in ("incoming/*", "feedback/*")),
        *(f"s3:ListBucket ${{DataBucket.Arn}} {prefix}" for prefix in ("incoming/*", "feedback/*")),
        "s3:PutObject ${DataBucket.Arn}/feedback/*",
        *(f"s3:GetObject ${{ModelsBucket.Arn}}/{key}" for key in (MANIFEST, *LABELS[:2])),
        *(f"s3:ListBucket ${{ModelsBucket.Arn}} {key}" for key in (MANIFEST, *LABELS[:2])),
        *(f"dynamodb:{action} ${{LedgerTable.Arn}} FEEDBACK#*" for action in ("GetItem", "PutItem")),
    },
    "ListFeedback": {"dynamodb:Query ${LedgerTable.Arn} FEEDBACK#*"},
    "GetFeedback": {"s3:GetObject ${DataBucket.Arn}/feedback/*", "dynamodb:GetItem ${LedgerTable.Arn} FEEDBACK#*"},
    "ReviewFeedback": {
        "s3:DeleteObjectVersion ${DataBucket.Arn}/feedback/*",
        "s3:ListBucketVersions ${DataBucket.Arn} feedback/*",
        *(f"dynamodb:{action} ${{LedgerTable.Arn}} FEEDBACK#*" for action in ("GetItem", "PutItem")),
    },
    "ListRuns": {
        *reads("Runs", RUN, *ROUND[-2:]),
        *rows("GetItem BatchGetItem Query", "RUNS", "RUN-INDEX"),
        f"states:DescribeExecution {EXECUTIONS}",
        "states:ListExecutions ${TrainingFederatedTraining}",
    },
    "GetRun": {
        *(f"s3:GetObject ${{RunsBucket.Arn}}/{key}" for key in ("runs/*/run.json", *ROUND)),
        *(f"s3:ListBucket ${{RunsBucket.Arn}} {key}" for key in ("runs/*/run.json", *ROUND)),
        "dynamodb:GetItem ${LedgerTable.Arn} RUNS",
        "dynamodb:BatchGetItem ${LedgerTable.Arn} RUN#*#CLIENT#*",
        *rows("Query", "TICKETS#*"),
        *rows("GetItem", "OPEN#*"),
        *rows("BatchGetItem", "SITE-WORK#*", "RUN-INDEX", "RUNS"),
        f"states:DescribeExecution {EXECUTIONS}",
    },
    "GetOutcome": {
        *reads("Runs", ROUND[2]),
        *rows("GetItem", "RUNS", "TICKETS#*"),
        f"states:DescribeExecution {EXECUTIONS}",
    },
    "LaunchRun": {
        "s3:GetObject ${RunsBucket.Arn}/runs/*/run.json",
        "s3:ListBucket ${RunsBucket.Arn} runs/*/run.json",
        "s3:GetObject ${ModelsBucket.Arn}/programs/*/current.json",
        *(f"s3:ListBucket ${{ModelsBucket.Arn}} {prefix}" for prefix in ("programs/*", "programs/*/current.json")),
        *reads("Models", MANIFEST, "models/*/served.json", *OPENNESS),
        *rows("GetItem", "RUNS", "ROLLOUTS"),
        "states:StartExecution ${TrainingFederatedTraining}",
        f"states:DescribeExecution {EXECUTIONS}",
    },
    "StopRun": {
        "dynamodb:GetItem ${LedgerTable.Arn} RUNS",
        *(f"states:{action}Execution {EXECUTIONS}" for action in ("Describe", "Stop")),
    },
    "GetLabels": {*reads("Models", *LABELS, ONNX, MANIFEST), "s3:ListBucket ${ModelsBucket.Arn} models/*"},
    "GetServedTask": {
        *reads(
            "Models", *LABELS, ONNX, MANIFEST, "models/*/access.json", "models/*/manifest.sig", "models/*/lapse.json"
        ),
        *reads("Runs", RUN),
        "s3:ListBucket ${ModelsBucket.Arn} models/*",
    },
    "GetLatestModel": {
        f"s3:GetObject ${{ModelsBucket.Arn}}/{MANIFEST}",
        *(f"s3:ListBucket ${{ModelsBucket.Arn}} {key}" for key in (MANIFEST, "models/*")),
    },
    "ListModelVersions": {
        *reads("Models", MANIFEST, ONNX, COMPARISON, "models/*/lapse.json", *LABELS[:2]),
        "s3:ListBucket ${ModelsBucket.Arn} models/*",
    },
    "DownloadModel": {
        *("s3:GetObject ${ModelsBucket.Arn}/models/*", "s3:ListBucket ${ModelsBucket.Arn} models/*"),
        *(f"s3:GetObject ${{RunsBucket.Arn}}/{RUN}", f"s3:ListBucket ${{RunsBucket.Arn}} {RUN}"),
    },
    "ListTasks": {f"s3:{action} programs/*" if "List" in action else f"s3:{action}/programs/*" for action in PROGRAMS},
    # Its role must be allowed to read the objects of the URLs that it signs.
    "GetNextTask": {
        "s3:GetObject ${ModelsBucket.Arn}/strategies/*",
        "s3:ListBucket ${ModelsBucket.Arn} strategies/*",
        "s3:GetObject ${ModelsBucket.Arn}/programs/*",
        "s3:ListBucket ${ModelsBucket.Arn} programs/*",
        f"s3:GetObject ${{RunsBucket.Arn}}/{MODELS_OF_RUNS}",
        *ANSWERS,
        *(f"dynamodb:{action} ${{LedgerTable.Arn}} OPEN#*" for action in ("Query", "UpdateItem")),
        *(
            f"dynamodb:{action} ${{LedgerTable.Arn}} {rows}"
            for action in ("GetItem", "PutItem")
            for rows in ("CHECK-INS#*", "TICKETS#*")
        ),
        *(f"dynamodb:{action} ${{LedgerTable.Arn}} PERSON#*" for action in ("PutItem", "Query")),
        *rows("Query", "TICKETS#*", "CHECK-INS#*"),
        *rows("PutItem Query", "POLLERS"),
        *rows("Query", "APPOINTMENTS"),
    },
    "AddHeartbeat": ANSWERS | rows("GetItem UpdateItem", "OPEN#*", "TICKETS#*"),
    # It signs URLs for uploads, but cannot make an update count in a sealed round.
    "AddUpdate": {*COUNTS_UPDATES, *reads("Runs", TALLIES), f"s3:PutObject ${{RunsBucket.Arn}}/{TALLIES}"},
    "EnrolDevice": rows("GetItem PutItem", "ENROLMENTS", "DEVICES", "SITES", "NEWEST-CODES")
    | rows("PutItem", "DEVICE-NAMES", "FLEET-MEMBERS"),
    "GetDeviceModel": {
        "s3:GetObject ${ModelsBucket.Arn}/models/*",
        "s3:ListBucket ${ModelsBucket.Arn} models/*",
        "dynamodb:GetItem ${LedgerTable.Arn} ROLLOUTS",
        *rows("PutItem Query", "POLLERS"),
        *rows("Query", "APPOINTMENTS"),
    },
    # It may halt a roll-out, but neither enrol a device nor order a version.
    "AddDeviceReport": {
        *(f"dynamodb:{action} ${{LedgerTable.Arn}} ROLLOUTS" for action in ("GetItem", "PutItem")),
        *(f"dynamodb:{action} ${{LedgerTable.Arn}} ROLLOUT#*#*" for action in ("PutItem", "Query")),
        *(f"dynamodb:PutItem ${{LedgerTable.Arn}} {rows}" for rows in ("DEVICE-REPORTS", "SPENT#*", "COUNTS")),
        *rows("PutItem", "DEVICE-STATES#*"),
        *rows("GetItem PutItem", "REPORTERS#*"),
        *READS_TASK_DEVICES,
    },
    "AddDeviceFeedback": {
        *(f"s3:{action} ${{DataBucket.Arn}}/feedback/*" for action in ("GetObject", "PutObject")),
        "s3:ListBucket ${DataBucket.Arn} feedback/*",
        *(f"s3:GetObject ${{ModelsBucket.Arn}}/{key}" for key in (MANIFEST, *LABELS[:2])),
        *(f"s3:ListBucket ${{ModelsBucket.Arn}} {key}" for key in (MANIFEST, *LABELS[:2])),
        *(f"dynamodb:{action} ${{LedgerTable.Arn}} FEEDBACK#*" for action in ("GetItem", "PutItem")),
        "dynamodb:PutItem ${LedgerTable.Arn} SPENT#*",
    },
    "GetSiteWork": {
        *reads("Models", "programs/*", "strategies/*"),
        f"s3:GetObject ${{RunsBucket.Arn}}/{MODELS_OF_RUNS}",
        *ANSWERS,
        *(f"dynamodb:{action} ${{LedgerTable.Arn}} SITE-WORK#*" for action in ("GetItem", "PutItem", "Query")),
    },
    "GetSiteModel": {
        *reads("Models", "models/*", "programs/*"),
        *reads("Runs", "runs/*/rounds/*/closed.json"),
        *rows("GetItem", "RUNS", "SITES"),
    },
    "AddSiteAnswer": {
        *(grant for grant in COUNTS_UPDATES if "OPEN#" not in grant),
        *(f"dynamodb:{action} ${{LedgerTable.Arn}} SITE-WORK#*" for action in ("GetItem", "BatchGetItem", "PutItem")),
    },
    "DeclareSite": {
        *(f"dynamodb:{action} ${{LedgerTable.Arn}} SITES" for action in ("GetItem", "PutItem")),
        "dynamodb:PutItem ${LedgerTable.Arn} SPENT#*",
    },
    "RemoveSite": {
        *ENDS_SITE_WORK,
        *(
            f"dynamodb:{action} ${{LedgerTable.Arn}} {rows}"
            for action in ("GetItem", "PutItem")
            for rows in ("SITES", "DEVICES")
        ),
        "dynamodb:PutItem ${LedgerTable.Arn} SPENT#*",
    },
    AUTHORISER: {"dynamodb:GetItem ${LedgerTable.Arn} DEVICES"},
    "GetOpenapi": set(),
    "GetRunDetails": {
        *reads("Runs", RUN, *ROUND, "runs/*/rounds/*/quality.json", "runs/*/reports/*.html"),
        "s3:GetObject ${ModelsBucket.Arn}/programs/*/task.json",
        f"s3:GetObject ${{ModelsBucket.Arn}}/{MANIFEST}",  # for a detector's verdict
        *rows("GetItem", "RUNS"),
    },
    "WriteRunReport": {
        *reads("Runs", RUN, *ROUND, "runs/*/rounds/*/quality.json", "runs/*/reports/interim/*.html"),
        "s3:PutObject ${RunsBucket.Arn}/runs/*/reports/interim/*.html",
        *reads("Data", "datasets/*/index.json"),
        *reads("Models", "programs/*/task.json"),
        *rows("GetItem", "RUNS"),
        *rows("BatchGetItem", "RUN#*#CLIENT#*"),
        *rows("Query", "TICKETS#*"),
        f"states:DescribeExecution {EXECUTIONS}",
    },
    # It cannot read a training's report, which has images.
    "ListTrainings": {
        *reads("Runs", *(f"trainings/*/{name}.json" for name in ("training", "scored", "outcome", "deleted"))),
        "s3:ListBucket ${RunsBucket.Arn} trainings/*",
        f"states:DescribeExecution {EXECUTIONS.replace('${TrainingFederatedTraining.Name}', '*CentralTraining*')}",
    },
    # It reads no example, and cannot ask the mask keeper.
    "PlanRun": {
        *reads("Data", *INDEX),
        *reads("Models", "programs/*", "strategies/*", "models/*", "budgets/*"),
        *reads("Runs", RUN, *ROUND),
        *rows("GetItem Query", "RUNS", "SITES", "CHECK-INS#*"),
        *rows("GetItem", "PRIVACY", "ROLLOUTS"),
        *rows("Query", "DEVICES", "POLLERS"),
        # It sets schedules, but can neither allow their roll-outs nor change what they have spent.
        *rows("GetItem Query PutItem", "SCHEDULES"),
        *rows("PutItem", "APPOINTMENTS"),
        *rows("PutItem DeleteItem", "ATTENTION"),
        *rows("GetItem", "ATTEMPT-TOTALS"),
        *rows("BatchGetItem", "ATTEMPTS#*"),
        *reads("Models", COMPARISON),
        f"s3:PutObject ${{ModelsBucket.Arn}}/{COMPARISON}",
        *READS_TASK_DEVICES,
        f"states:DescribeExecution {EXECUTIONS}",
        "lambda:GetAccountSettings *",
    },
    "ListModels": {
        *reads("Models", MANIFEST, SERVED),
        "s3:ListBucket ${ModelsBucket.Arn} models/*",
        *rows("GetItem", "ROLLOUTS"),
    },
    "StartPromotion": {
        *reads("Models", MANIFEST, ONNX, COMPARISON, *LABELS, "models/*/deleted.json"),
        "states:StartExecution ${PromotionMachine}",
        f"states:DescribeExecution {EXECUTIONS.replace('TrainingFederatedTraining.Name', 'PromotionMachine.Name')}",
    },
    "ServeVersion": {
        *reads("Models", MANIFEST, ONNX, SERVED),
        f"s3:PutObject ${{ModelsBucket.Arn}}/{SERVED}",
        *ENDPOINTS,
    },
    # It signs, and writes nothing of a version but its signature.
    "RollOutModel": {
        *reads("Models", "models/*"),
        "s3:PutObject ${ModelsBucket.Arn}/models/*/manifest.sig",
        "s3:PutObject ${ModelsBucket.Arn}/schedules/*/rollout.json",
        *rows("GetItem PutItem", "ROLLOUTS", "SCHEDULES"),
        *rows("Query", "DEVICES", "DEVICE-REPORTS", "SCHEDULES"),
        *rows("PutItem DeleteItem", "ATTENTION"),
        *READS_TASK_DEVICES,
        *rows("BatchGetItem", "SOURCES"),
        *(f"kms:{action} {PUBLISHER}" for action in ("GetPublicKey", "Sign")),
    },
    "ListDevices": {
        *SHOWS_FLEET,
        *rows("Query", "SITES", "DEVICE-STATES#*"),
        *rows("BatchGetItem", "RUN-INDEX"),
        *rows("Query", "DEVICE-NAMES", "FLEET-MEMBERS"),
        *READS_TASK_DEVICES,
    },
    "RevokeDevice": SHOWS_FLEET
    | rows("DeleteItem", "REPORTERS#*")
    | rows("BatchGetItem", "DEVICES")
    | rows("Query PutItem DeleteItem", "DEVICE-NAMES")
    | rows("Query", "FLEET-MEMBERS")
    | ENDS_SITE_WORK
    | rows("GetItem PutItem", "DEVICES", "SITES", "CHECK-INS#*", "NEWEST-CODES"),
    "GetMonitoring": {
        *reads("Models", MANIFEST),
        "s3:ListBucket ${ModelsBucket.Arn} models/*",
        *rows("Query", "ATTENTION", "DRIFT#*#*", "EVALUATIONS#*#*", "SCHEDULES"),
        *rows("GetItem", "ATTEMPT-TOTALS"),
        *rows("BatchGetItem", "ATTEMPTS#*"),
    },
    "GetState": {
        *reads("Data", "datasets/*/current.json", "datasets/*/index.json"),
        *reads("Runs", RUN, ROUND[1], *ROUND[-2:], "trainings/*/training.json", "trainings/*/outcome.json"),
        *reads("Models", MANIFEST, ONNX, COMPARISON, *LABELS, "programs/*/current.json", "programs/*/task.json"),
        "s3:ListBucket ${RunsBucket.Arn} trainings/*",
        *(f"s3:ListBucket ${{ModelsBucket.Arn}} {prefix}" for prefix in ("models/*", "programs/*")),
        *rows("Query", "ATTENTION", "DRIFT#*#*", "EVALUATIONS#*#*", "SCHEDULES", "ROLLOUTS", "SITES"),
        *rows("GetItem", "ATTEMPT-TOTALS", "OPEN#*", "ROLLOUTS"),
        *rows("BatchGetItem", "ATTEMPTS#*", "SITE-WORK#*", "SOURCES"),
        *rows("GetItem BatchGetItem Query", "RUNS", "RUN-INDEX"),
        *READS_TASK_DEVICES,
        *(f"states:ListExecutions ${{{machine}}}" for machine in ("TrainingFederatedTraining", "PromotionMachine")),
        *(
            f"states:DescribeExecution {EXECUTIONS.replace('${TrainingFederatedTraining.Name}', name)}"
            for name in ("${TrainingFederatedTraining.Name}", "${PromotionMachine.Name}", "*CentralTraining*")
        ),
    },
    # Only it reads counts. It may advance or halt a roll-out, but cannot sign one.
    "WatchFleet": {
        *reads("Models", MANIFEST, SERVED, "models/*/reference.json"),
        "s3:ListBucketVersions ${DataBucket.Arn} incoming/*",
        "s3:DeleteObjectVersion ${DataBucket.Arn}/incoming/*",
        *DELETES_FILES,
        *rows("Query GetItem PutItem", "WATCHES#*#*", "DRIFT#*#*", "ROLLOUTS", "ATTENTION"),
        *rows("Query DeleteItem", "COUNTS", "DUE-JUDGEMENTS", "ATTENTION"),
        *rows("PutItem", "SOURCES", "DUE-JUDGEMENTS"),
        *rows("Query BatchGetItem", "SOURCES", "WATCHES#*#*"),
        *READS_TASK_DEVICES,
        *rows("Query", "POLLERS", "DEVICE-REPORTS"),
        *rows("PutItem", "REPORTERS-PROGRESS"),
        *rows("Query PutItem DeleteItem", "DEVICE-FINDINGS"),
        *rows("GetItem PutItem DeleteItem", "WATCH-FLEET"),
    },
    # It reads no example, and cannot write the permission to roll out.
    "RunSchedules": {
        *READS_TASK_DEVICES,
        *rows("BatchGetItem", "SOURCES"),
        *reads("Data", *INDEX),
        *reads("Runs", RUN, *ROUND[-2:], "runs/*/rounds/*/quality.json"),
        *reads("Models", "models/*", "programs/*/current.json", "programs/*/task.json", "schedules/*/rollout.json"),
        f"s3:PutObject ${{ModelsBucket.Arn}}/{YARDSTICK}",
        f"s3:PutObject ${{ModelsBucket.Arn}}/{COMPARISON}",
        "s3:PutObject ${ModelsBucket.Arn}/models/*/manifest.sig",
        *rows("GetItem PutItem Query DeleteItem", "SCHEDULES"),
        *rows("GetItem BatchGetItem PutItem", "ATTEMPTS#*"),
        *rows("GetItem PutItem", "ATTEMPT-TOTALS"),
        *rows("PutItem DeleteItem", "APPOINTMENTS", "ATTENTION"),
        *rows("GetItem PutItem", "ROLLOUTS"),
        *rows("GetItem", "RUNS", "SITES"),
        *rows("Query", "CHECK-INS#*", "DEVICES", "DEVICE-REPORTS"),
        *(f"states:StartExecution ${{{machine}}}" for machine in ("TrainingFederatedTraining", "PromotionMachine")),
        f"states:DescribeExecution {EXECUTIONS}",
        f"states:DescribeExecution {EXECUTIONS.replace('TrainingFederatedTraining.Name', 'PromotionMachine.Name')}",
        *(f"kms:{action} {PUBLISHER}" for action in ("GetPublicKey", "Sign")),
    },
    "ListChanges": rows("Query", "CHANGES") | rows("BatchGetItem", "RUN-INDEX", "DEVICES"),
    # It cannot read a code, or sign.
    "InviteSite": {
        *reads("Data", *INDEX),
        *reads("Models", "programs/*/current.json", "programs/*/task.json"),
        *rows("PutItem", "ENROLMENTS"),
        *rows("GetItem PutItem", "NEWEST-CODES"),
        *rows("GetItem", "SITES"),
        *rows("BatchGetItem", "DEVICES"),
        *rows("Query", "DEVICE-NAMES"),
        f"kms:GetPublicKey {PUBLISHER}",
        "lambda:InvokeFunction ${KeepMasksFunction.Arn}",
    },
}


def properties(assembly: Assembly, kind: str) -> dict[str, Any]:
    """Return short logical id -> properties of one kind of resource."""
    return {name: resource["Properties"] for name, resource in assembly.resources(EDGE, f"AWS::{kind}").items()}


def widest(lines: set[str]) -> set[str]:
    """Return the grants that no other one includes."""
    return {line for line in lines if not any(other != line and fnmatchcase(line, other) for other in lines)}


def expected(route: str, of_its_own: set[str]) -> set[str]:
    logs = f"${{{route}FunctionLogs.Arn}}"
    always = {f"logs:CreateLogStream {logs}", f"logs:PutLogEvents {logs}"}
    # These four record what the deployment changes by itself.
    if route in RECORDING | {"Devices", "ServeVersion", "WatchFleet", "RunSchedules"}:
        always |= rows("PutItem", "CHANGES")
    always |= rows("GetItem PutItem", "ACTIONS") if route in ACTING else set()
    # Every function that uses the table waits for its migration, except for the authoriser, whose rows never change.
    if route != AUTHORISER and any(grant.startswith("dynamodb:") for grant in of_its_own | always):
        always |= rows("GetItem", "MIGRATION")
    if route in UNTRACED:
        return of_its_own | always
    return of_its_own | always | {"xray:PutTraceSegments *", "xray:PutTelemetryRecords *"}


@pytest.mark.parametrize("route", FUNCTIONS)
def test_a_function_may_do_what_its_routes_do_and_nothing_else(aws: Assembly, route: str) -> None:
    role = aws.resources(EDGE, "AWS::IAM::Role")[f"{route}FunctionRole"]
    needed = set().union(*(GRANTS.get(one, ()) for one in SERVES.get(route, route).split()))
    assert widest(grants(role)) == widest(expected(route, needed))
    assert "ManagedPolicyArns" not in role["Properties"]
    (trust,) = role["Properties"]["AssumeRolePolicyDocument"]["Statement"]
    assert trust["Principal"] == {"Service": "lambda.amazonaws.com"}


def test_every_function_has_a_role_of_its_own(aws: Assembly) -> None:
    roles = {name: text(function["Role"]) for name, function in properties(aws, "Lambda::Function").items()}
    names = (*FUNCTIONS, "Setup")
    assert roles == {f"{name}Function": f"${{{name}FunctionRole.Arn}}" for name in names}
    others = ("PromotionRole",)
    assert set(properties(aws, "IAM::Role")) == {*others, *(f"{name}FunctionRole" for name in names)}


def test_each_route_calls_its_function_for_tokens_with_a_scope(aws: Assembly) -> None:
    routes, integrations = (properties(aws, f"ApiGatewayV2::{kind}") for kind in ("Route", "Integration"))
    assert {name: route["RouteKey"] for name, route in routes.items()} == {
        f"Http{route}Route": key for route, (key, _, _) in ROUTES.items()
    }
    for route in ROUTES:
        declared = routes[f"Http{route}Route"]
        integration = integrations[text(declared["Target"]).removeprefix("integrations/${").removesuffix("}")]
        assert text(integration["IntegrationUri"]) == f"${{{SERVED_BY[route.removesuffix(BY_DEVICE)]}Function.Arn}}"
        assert (integration["IntegrationType"], integration["PayloadFormatVersion"]) == ("AWS_PROXY", "2.0")
        assert integration["TimeoutInMillis"] == 29_000
        if route in PUBLIC:
            assert declared["AuthorizationType"] == "NONE"
            assert "AuthorizationScopes" not in declared
        elif route in DEVICES:
            assert (declared["AuthorizationType"], text(declared["AuthorizerId"])) == ("CUSTOM", "${HttpApiDevice}")
            assert "AuthorizationScopes" not in declared
        else:
            assert declared["AuthorizationType"] == "JWT"
            assert text(declared["AuthorizerId"]) == "${HttpApiSignIn}"
            scopes = ["contribute"] if route in CONTRIBUTING else ["detect"]
            if route in OWN_SCOPES:
                scopes.append(OWN_SCOPES[route])
            named = [f"edgetrain/{scope}" for scope in scopes]
            named = ["edgetrain/predict", "openid"] if "/prediction" in declared["RouteKey"] else named
            assert declared["AuthorizationScopes"] == [*named, "edgetrain/admin"]


@pytest.mark.parametrize("tick", TICKS)
def test_only_its_rule_calls_a_tick_each_minute(aws: Assembly, tick: str) -> None:
    rule = properties(aws, "Events::Rule")[f"{tick}Tick"]
    function = f"${{{tick}Function.Arn}}"
    assert (rule["ScheduleExpression"], rule["State"]) == ("rate(1 minute)", "ENABLED")
    assert [(text(one["Arn"]), one["Input"]) for one in rule["Targets"]] == [(function, "{}")]
    once = {"MaximumEventAgeInSeconds": 60, "MaximumRetryAttempts": 0}
    assert rule["Targets"][0]["RetryPolicy"] == once
    configs = {text(one["FunctionName"]): one for one in properties(aws, "Lambda::EventInvokeConfig").values()}
    assert once.items() <= configs[f"${{{tick}Function}}"].items()
    assert properties(aws, "Lambda::Function")[f"{tick}Function"]["Timeout"] == 60
    (allowed,) = (
        one for one in properties(aws, "Lambda::Permission").values() if text(one["FunctionName"]) == function
    )
    assert (allowed["Principal"], text(allowed["SourceArn"])) == ("events.amazonaws.com", f"${{{tick}Tick.Arn}}")


def test_a_function_has_one_integration_which_waits_for_its_permission(aws: Assembly) -> None:
    resources = aws.raw_template(EDGE)["Resources"]
    integrations = [one for one in resources.values() if one["Type"] == "AWS::ApiGatewayV2::Integration"]
    assert len(integrations) == len(SERVES)
    for integration in integrations:
        (permission,) = integration["DependsOn"]
        assert resources[permission]["Properties"]["FunctionName"] == integration["Properties"]["IntegrationUri"]


def test_a_function_may_only_be_invoked_by_the_api(aws: Assembly) -> None:
    permissions = {
        name: one for name, one in properties(aws, "Lambda::Permission").items() if not name.startswith(TICKS)
    }
    api = "arn:${AWS::Partition}:execute-api:${AWS::Region}:${AWS::AccountId}:${HttpApi}"
    assert {
        (text(permission["FunctionName"]), text(permission["SourceArn"])) for permission in permissions.values()
    } == {
        *((f"${{{function}Function.Arn}}", f"{api}/*/*/*") for function in SERVES),
        (f"${{{AUTHORISER}Function.Arn}}", f"{api}/authorizers/${{HttpApiDevice}}"),
    }
    for permission in permissions.values():
        assert permission["Principal"] == "apigateway.amazonaws.com"
        assert permission["Action"] == "lambda:InvokeFunction"


def test_tokens_are_of_our_pool_and_for_our_page(aws: Assembly) -> None:
    authorizer = properties(aws, "ApiGatewayV2::Authorizer")["HttpApiSignIn"]
    assert authorizer["AuthorizerType"] == "JWT"
    assert authorizer["IdentitySource"] == ["$request.header.Authorization"]
    settings = authorizer["JwtConfiguration"]
    assert text(settings["Issuer"]) == "https://cognito-idp.${AWS::Region}.amazonaws.com/${People}"
    assert [text(audience) for audience in settings["Audience"]] == ["${WebClient}"]


def test_devices_are_judged_by_a_function_whose_answer_is_remembered_for_a_minute(aws: Assembly) -> None:
    authorizer = properties(aws, "ApiGatewayV2::Authorizer")["HttpApiDevice"]
    assert (authorizer["AuthorizerType"], authorizer["AuthorizerPayloadFormatVersion"]) == ("REQUEST", "2.0")
    assert authorizer["EnableSimpleResponses"] is True
    assert authorizer["IdentitySource"] == ["$request.header.Authorization"]
    assert authorizer["AuthorizerResultTtlInSeconds"] == 60
    assert f"${{{AUTHORISER}Function.Arn}}" in text(authorizer["AuthorizerUri"])


def test_the_stage_holds_back_and_writes_down(aws: Assembly) -> None:
    ((name, stage),) = aws.resources(EDGE, "AWS::ApiGatewayV2::Stage").items()
    settings = stage["Properties"]
    assert (name, settings["StageName"], settings["AutoDeploy"]) == ("HttpStage", "api", True)
    assert settings["DefaultRouteSettings"] == {"ThrottlingRateLimit": 100, "ThrottlingBurstLimit": 200}
    assert settings["RouteSettings"] == {
        key: {"ThrottlingRateLimit": rate, "ThrottlingBurstLimit": burst} for key, rate, burst in ROUTES.values()
    }
    # API Gateway refuses settings for a route that does not exist yet.
    assert {f"Http{route}Route" for route in ROUTES} <= set(map(short, stage["DependsOn"]))
    assert text(settings["AccessLogSettings"]["DestinationArn"]) == "${HttpAccessLogs.Arn}"
    logged = json.loads(settings["AccessLogSettings"]["Format"])
    assert {"requestId", "routeKey", "status", "latencyMs"} <= set(logged)
    assert not [
        log_format
        for log_format in logged.values()
        if "querystring" in log_format.lower() or "header" in log_format.lower()
    ]


def test_the_document_describes_what_is_deployed(aws: Assembly) -> None:
    described = {
        f"{method.upper()} {path}": operation
        for path, methods in document()["paths"].items()
        for method, operation in methods.items()
    }
    deployed = {route["RouteKey"]: route for route in properties(aws, "ApiGatewayV2::Route").values()}
    assert set(described) == set(deployed)
    for key, route in deployed.items():
        security = described[key]["security"]
        assert ({"device": []} in security) == (route["AuthorizationType"] == "CUSTOM")
        scopes = [scope for requirement in security for scope in requirement.get("signIn", [])]
        assert scopes == route.get("AuthorizationScopes", [])


def test_no_other_origin_may_read_unless_it_is_named(aws: Assembly, settled: Assembly) -> None:
    (api,), (open_api,) = (properties(assembly, "ApiGatewayV2::Api").values() for assembly in (aws, settled))
    assert "CorsConfiguration" not in api
    cors = open_api["CorsConfiguration"]
    assert cors["AllowOrigins"] == ["https://app.example", "http://localhost:5173"]
    assert cors["AllowMethods"] == ["GET", "POST"]
    assert {"authorization", "idempotency-key"} <= set(cors["AllowHeaders"])
    assert {"x-picture-id", "x-model-version", "retry-after", "etag"} == set(cors["ExposeHeaders"])
    assert "AllowCredentials" not in cors


def test_without_image_storage_no_function_can_store_any(settled: Assembly) -> None:
    role = settled.resources(EDGE, "AWS::IAM::Role")["PredictionsFunctionRole"]
    assert widest(grants(role)) == widest(expected("Predictions", ENDPOINTS | GRANTS["GetServedTask"]))
    variables = properties(settled, "Lambda::Function")["PredictionsFunction"]["Environment"]["Variables"]
    assert "${DataBucket}" not in map(text, variables.values())


def test_a_deployment_may_keep_every_function_from_signing(aws: Assembly, settled: Assembly) -> None:
    def signing(assembly: Assembly) -> set[str]:
        roles = (pair for stack in STACKS for pair in assembly.resources(stack, "AWS::IAM::Role").items())
        return {name for name, role in roles if "kms:Sign" in json.dumps(role)}

    assert (signing(aws), signing(settled)) == (
        {f"{name}FunctionRole" for name in ("RollOutModel", "RunSchedules", "MigrationMigrate")},
        set(),
    )
    assert settled.outputs(EDGE)["SchedulesRollOut"] == "no"
    assert grants(settled.resources(EDGE, "AWS::IAM::Role")["RollOutModelFunctionRole"]) == expected(
        "RollOutModel", set()
    )
    for name in ("RollOutModelFunction", "ViewingFunction", "RunSchedulesFunction"):
        assert properties(settled, "Lambda::Function")[name]["Environment"]["Variables"]["API_ROLLOUTS"] == "no"


def test_another_kind_of_endpoint_may_take_the_place_of_this_one(aws: Assembly) -> None:
    """An export that the API uses could not be changed in the meantime."""
    outputs = aws.template(INFERENCE)["Outputs"].values()
    assert outputs
    assert not [output for output in outputs if "Export" in output]


def test_the_outputs_name_what_a_client_needs(aws: Assembly) -> None:
    assert aws.outputs(EDGE) == {
        "ApiFormat": str(FORMAT),
        "ApiId": "${HttpApi}",
        "ApiUrl": "https://${HttpApi}.execute-api.${AWS::Region}.amazonaws.com/api",
        "AuthorizerId": "${HttpApiSignIn}",
        **{f"{tick}Function": f"${{{tick}Function}}" for tick in TICKS},
        "SchedulesRollOut": "yes",
        "PromotionArn": "${PromotionMachine}",
        "WebClientId": "${WebClient}",
        "WebUrl": "https://${SiteDistribution.DomainName}",
        "WebBucket": "${SiteBucket}",
        "DistributionId": "${SiteDistribution}",
        "SetupResult": "${Setup.Result}",
        "StartRound": "aws stepfunctions start-execution --region ${AWS::Region} "
        "--state-machine-arn ${TrainingFederatedTraining} "
        """--input '{"task": "digits", "rounds": 3}'""",
        "NextStep": "edgetrain setup --operator NAME --cloud aws  # to sign in, you need an account",
    }


@pytest.mark.parametrize(
    ("context", "sentence"),
    [
        ({"keep_images": "week"}, "keep_images is 'week': expected one of day, never"),
        ({"api_rollouts": "false"}, "api_rollouts is 'false': expected yes or no"),
        ({"cors_origins": "*"}, r"cors_origins names \*: expected origins like"),
        ({"cors_origins": "https://a.example,https://b.example/"}, "cors_origins names https://b.example/: expected"),
        ({"cors_origins": "http://app.example"}, "cors_origins names http://app.example: expected"),
    ],
)
def test_a_setting_that_cannot_be_is_one_sentence(context: dict[str, str], sentence: str) -> None:
    from aws_cdk import App

    from stacks.edge import EdgeSettings

    with pytest.raises(UsageError, match=sentence):
        EdgeSettings.of(App(context=context).node)


def test_the_document_in_the_documentation_is_the_one_that_is_served() -> None:
    assert (PROJECT / "docs" / "openapi.json").read_text() == text_of(document()), "write it again: make generate"


def test_an_image_is_kept_for_a_day(aws: Assembly) -> None:
    bucket = aws.resources("EdgetrainStorage", "AWS::S3::Bucket")["DataBucket"]["Properties"]
    rules = {rule["Id"]: rule for rule in bucket["LifecycleConfiguration"]["Rules"]}
    assert set(rules) == {"AbandonedUploads", "IncomingPictures", "NoncurrentVersions"}
    assert rules["IncomingPictures"] == {
        "Id": "IncomingPictures",
        "Prefix": "incoming/",
        "ExpirationInDays": 1,
        "NoncurrentVersionExpiration": {"NoncurrentDays": 1},
        "Status": "Enabled",
    }
    assert keys.incoming_image("x", "jpg").startswith(rules["IncomingPictures"]["Prefix"])
