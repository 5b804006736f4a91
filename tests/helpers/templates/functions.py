"""The deployed functions, with the sizes, layers and variables that they must have."""

#: These functions add to the record of changes, and cannot read it.
RECORDING = {"ReviewFeedback", "LaunchRun", "StopRun", "StartPromotion", "RollOutModel", "PlanRun"}
RECORDING |= {"InviteToFleet", "ChangeFleet", "EnrolDevice", "RemoveSite", "WriteRunReport", "DownloadModel"}
#: Those that keep their answers to requests with an `Idempotency-Key`.
ACTING = {"LaunchRun", "StopRun", "StartPromotion", "RollOutModel", "PlanRun", "InviteToFleet", "ChangeFleet"}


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
        {"TRAINING_IMAGE", "TRAINING_ROLE_ARN", "TRAINING_INSTANCE_TYPE", "TRAINING_GPUS"},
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
WATCHING = {"LEDGER_TABLE": "${LedgerTable}", **MACHINE}
FLEET = {"MODELS_BUCKET": "${ModelsBucket}", "LEDGER_TABLE": "${LedgerTable}"}
#: Route -> whether it reads images, and its variables in addition to its name and log level.
ROUTES = {
    "MakePredictions": (False, {"ENDPOINTS": SERVED, "SHARED_ENDPOINT": "${SharedServerlessEndpoint.EndpointName}"}),
    "PredictionFiles": (False, {"RUNS_BUCKET": "${RunsBucket}", "ANSWER_FILE": "${AnswerFileFunction.Arn}"}),
    "DetectObjects": (
        True,
        {
            "ENDPOINTS": SERVED,
            "SHARED_ENDPOINT": "${SharedServerlessEndpoint.EndpointName}",
            "PICTURES_BUCKET": "${DataBucket}",
        },
    ),
    "SendFeedback": (True, {"MODELS_BUCKET": "${ModelsBucket}", **STATE_TABLE}),
    "ListFeedback": (False, STATE_TABLE),
    "GetFeedback": (False, STATE_TABLE),
    "ReviewFeedback": (False, STATE_TABLE),
    "ListRuns": (False, {"RUNS_BUCKET": "${RunsBucket}", **WATCHING}),
    "GetRun": (False, {"RUNS_BUCKET": "${RunsBucket}", **WATCHING}),
    "LaunchRun": (False, {"RUNS_BUCKET": "${RunsBucket}", "MODELS_BUCKET": "${ModelsBucket}", **WATCHING}),
    "StopRun": (False, WATCHING),
    "GetLabels": (
        False,
        {
            "MODELS_BUCKET": "${ModelsBucket}",
            "RUNS_BUCKET": "${RunsBucket}",
            "FIRST_VERSIONS": "{}",
            "FIRST_LABELS": "[]",
        },
    ),
    "GetLatestModel": (False, {"MODELS_BUCKET": "${ModelsBucket}"}),
    "ListModelVersions": (False, {"MODELS_BUCKET": "${ModelsBucket}"}),
    "DownloadModel": (False, {"MODELS_BUCKET": "${ModelsBucket}", "RUNS_BUCKET": "${RunsBucket}"}),
    "ListTasks": (False, {"MODELS_BUCKET": "${ModelsBucket}"}),
    "GetNextTask": (False, ROUNDS),
    "AddHeartbeat": (False, ROUNDS),
    "AddUpdate": (False, ROUNDS),
    "EnrolDevice": (False, STATE_TABLE),
    "GetDeviceModel": (False, {"MODELS_BUCKET": "${ModelsBucket}", **STATE_TABLE}),
    "AddDeviceReport": (False, STATE_TABLE),
    "AddDeviceFeedback": (True, {"MODELS_BUCKET": "${ModelsBucket}", **STATE_TABLE}),
    "GetSiteWork": (False, ROUNDS),
    "AddSiteAnswer": (False, ROUNDS),
    "DeclareSite": (False, STATE_TABLE),
    "RemoveSite": (False, STATE_TABLE),
    "AuthoriseDevice": (False, {"LEDGER_TABLE": "${LedgerTable}", "DEVICE_AUDIENCE": "${PublisherKey}"}),
    "GetOpenapi": (False, {"SIGN_IN_URL": "https://${PeopleSignIn}.auth.${AWS::Region}.amazoncognito.com"}),
    "GetRunDetails": (False, ROUNDS | STATE_TABLE),
    "WriteRunReport": (False, {**ROUNDS, **STATE_TABLE, "STATE_MACHINE_ARN": "${TrainingFederatedTraining}"}),
    "ListTrainings": (False, {"RUNS_BUCKET": "${RunsBucket}"}),
    "PlanRun": (
        False,
        {**ROUNDS, **STATE_TABLE, "CLIENT_MEMORY_MB": "1769", "SERVER_MEMORY_MB": "1769"},
    ),
    "ListModels": (
        False,
        {
            **FLEET,
            "FIRST_VERSIONS": "{}",
            "API_ROLLOUTS": "yes",
            "SHARED_ENDPOINT": "${SharedServerlessEndpoint.EndpointName}",
        },
    ),
    "StartPromotion": (
        False,
        {
            "MODELS_BUCKET": "${ModelsBucket}",
            "ENDPOINTS": SERVED,
            "SHARED_ENDPOINT": "${SharedServerlessEndpoint.EndpointName}",
            "STATE_MACHINE_ARN": "${PromotionMachine}",
        },
    ),
    "RollOutModel": (False, {**FLEET, "PUBLISHER_KEY": "${PublisherKey}", "API_ROLLOUTS": "yes"}),
    "GetMonitoring": (
        False,
        {
            **ROUNDS,
            **STATE_TABLE,
            "STATE_MACHINE_ARN": "${TrainingFederatedTraining}",
            "PROMOTION_ARN": "${PromotionMachine}",
            "FIRST_VERSIONS": "{}",
            "API_ROLLOUTS": "yes",
            "SHARED_ENDPOINT": "${SharedServerlessEndpoint.EndpointName}",
        },
    ),
    "ListFleet": (False, FLEET),
    "ListChanges": (False, {"LEDGER_TABLE": "${LedgerTable}"}),
    "ChangeFleet": (False, FLEET),
    "InviteToFleet": (
        False,
        {
            **ROUNDS,
            **STATE_TABLE,
            "PUBLISHER_KEY": "${PublisherKey}",
            "OPERATOR_ACCOUNT": "${AWS::AccountId}",
            "API_URL": "https://${HttpApi}.execute-api.${AWS::Region}.amazonaws.com/api",
        },
    ),
}
#: The functions of the stack Edge that a rule calls each minute.
TICKS = ("WatchFleet", "RunSchedules")
#: Functions that are also called while nothing happens.
UNTRACED = {"GetNextTask", "GetDeviceModel", "AddDeviceReport", "AuthoriseDevice", "WatchFleet", "RunSchedules"}
#: The function of the CDK's provider framework, which is not ours.
PROVIDER = "SetupProviderframeworkonEvent"
