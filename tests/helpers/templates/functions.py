"""The deployed functions, with the sizes, layers and variables that they must have."""

#: These functions add to the record of changes, and cannot read it.
RECORDING = {"Feedback", "Viewing", "Control", "RollOutModel", "Fleet", "Sites", "Public"}
#: Those that keep their answers to requests with an `Idempotency-Key`.
ACTING = {"Control", "RollOutModel", "Fleet"}


#: State -> whether it runs training programs.
FUNCTIONS = {
    "StartRun": True,
    "ReservePrivacy": False,
    "SelectClients": False,
    "InviteDevices": False,
    "TrainClient": True,
    "SealRound": False,
    "AggregateTile": False,
    "CloseRound": False,
    "EvaluateModel": True,
    "PublishModel": True,
    "PromoteResult": True,
    "FailRun": False,
    "WriteReport": False,
}
#: State of central training -> whether it runs models, and its variables in addition to the stores.
SERVED = "{}"
CENTRAL_FUNCTIONS = {
    "StartTraining": (
        True,
        {"TRAINING_IMAGE", "TRAINING_ROLE_ARN", "TRAINING_INSTANCE_TYPE", "TRAINING_GPUS", "TRAINING_TAGS"},
    ),
    "ScoreModel": (True, set()),
    "RegisterModel": (False, set()),
    "PromoteModel": (False, {"ENDPOINTS", "SHARED_ENDPOINT"}),
    "RejectModel": (False, set()),
    "FailTraining": (False, set()),
    "WriteTrainingReport": (False, set()),
}
STATE_TABLE = {"DATA_BUCKET": "${DataBucket}", "LEDGER_TABLE": "${LedgerTable}"}
ROUNDS = {"MODELS_BUCKET": "${ModelsBucket}", "RUNS_BUCKET": "${RunsBucket}", "LEDGER_TABLE": "${LedgerTable}"}
MACHINE = {"STATE_MACHINE_ARN": "${TrainingFederatedTraining}"}
FLEET = {"MODELS_BUCKET": "${ModelsBucket}", "LEDGER_TABLE": "${LedgerTable}"}
BUCKETS = {"MODELS_BUCKET": "${ModelsBucket}", "RUNS_BUCKET": "${RunsBucket}"}
SHARED = {"SHARED_ENDPOINT": "${SharedServerlessEndpoint.EndpointName}"}
ENDPOINTS = {"ENDPOINTS": SERVED, **SHARED}
FIRST_VERSIONS = {"FIRST_VERSIONS": "{}"}
MACHINES = {**MACHINE, "PROMOTION_ARN": "${PromotionMachine}"}
#: A function of the API -> its optional layers, its memory, and its variables in addition to its name and log level.
ROUTES = {
    "Predictions": ("Pictures", 1769, {**BUCKETS, **ENDPOINTS, **FIRST_VERSIONS, "PICTURES_BUCKET": "${DataBucket}"}),
    "PredictionFiles": ("Runtime Signatures Site", 3008, BUCKETS | ENDPOINTS),
    "Feedback": ("Pictures", 1769, FLEET | STATE_TABLE),
    "Viewing": (
        "",
        1769,
        {
            **ROUNDS,
            **STATE_TABLE,
            **MACHINES,
            **SHARED,
            **FIRST_VERSIONS,
            "FIRST_LABELS": "[]",
            "API_ROLLOUTS": "yes",
        },
    ),
    "Control": (
        "Accounting Runtime",
        1769,
        {**ROUNDS, **STATE_TABLE, **MACHINES, **ENDPOINTS, "CLIENT_MEMORY_MB": "1769", "SERVER_MEMORY_MB": "1769"},
    ),
    "RollOutModel": ("Signatures", 1769, {**FLEET, "PUBLISHER_KEY": "${PublisherKey}", "API_ROLLOUTS": "yes"}),
    "Monitoring": ("", 1769, FLEET),
    "Fleet": (
        "Signatures",
        512,
        {
            **ROUNDS,
            **STATE_TABLE,
            "PUBLISHER_KEY": "${PublisherKey}",
            "OPERATOR_ACCOUNT": "${AWS::AccountId}",
            "API_URL": "https://${HttpApi}.execute-api.${AWS::Region}.amazonaws.com/api",
        },
    ),
    # Idle devices poll these two, so their memory decides what a fleet costs.
    "Rounds": ("", 512, ROUNDS | MACHINE),
    "Devices": ("Pictures", 512, FLEET | STATE_TABLE),
    "Sites": ("", 512, ROUNDS | STATE_TABLE),
    "Public": (
        "Signatures",
        512,
        {**STATE_TABLE, "SIGN_IN_URL": "https://${PeopleSignIn}.auth.${AWS::Region}.amazoncognito.com"},
    ),
    "AuthoriseDevice": ("Signatures", 512, {"LEDGER_TABLE": "${LedgerTable}", "DEVICE_AUDIENCE": "${PublisherKey}"}),
}
#: The functions of the stack Edge that a rule calls each minute.
TICKS = ("WatchFleet", "RunSchedules")
#: Functions that are also called while nothing happens.
UNTRACED = {"Rounds", "Devices", "AuthoriseDevice", "WatchFleet", "RunSchedules"}
