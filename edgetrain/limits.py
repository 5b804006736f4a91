"""The limits of the AWS services, and those of Edgetrain's own limits that several modules share.

They are grouped by service or topic. Many names end in their unit, and the comment says what they apply to. Other
bounds are next to the code that enforces them.

A comment such as "of one endpoint" or "between two attempts" continues the constant's name. docs/concepts.md has a
glossary of terms such as ticket, tally and courier.
"""

from typing import Final

KIB: Final = 1024
MIB: Final = 1024 * KIB

# AWS Step Functions (service quotas, 2026).
STATE_PAYLOAD_BYTES: Final = 262_144
HISTORY_EVENTS: Final = 25_000
INLINE_MAP_CONCURRENCY: Final = 40
DISTRIBUTED_MAP_CONCURRENCY: Final = 10_000
STATE_MACHINE_DEFINITION_BYTES: Final = MIB
STATE_NAME_CHARACTERS: Final = 80
EXECUTION_KEPT_DAYS: Final = 90  # after its end

# AWS Lambda.
LAMBDA_SYNC_PAYLOAD_BYTES: Final = 6 * MIB
LAMBDA_VCPU_MB: Final = 1_769  # memory that comes with one vCPU
#: Assumed for one vCPU in a second, and not measured on AWS.
#: It is about half of what LiteRT reaches on a core of an AMD EPYC.
LAMBDA_MULTIPLY_ADDS: Final = 16 * 10**9
LAMBDA_TIMEOUT_SECONDS: Final = 900
LAMBDA_MEMORY_MB: Final = 10_240
LAMBDA_NEW_ACCOUNT_MEMORY_MB: Final = 3_008  # until AWS raises it; no API returns the current value
LAMBDA_UNPACKED_BYTES: Final = 250 * MIB
LAMBDA_ENVIRONMENT_BYTES: Final = 4 * KIB
LAMBDA_MIN_MEMORY_MB: Final = 128
LAMBDA_MIN_DISK_MB: Final = 512  # also the default
LAMBDA_LAYERS: Final = 5  # per function
LAMBDA_DESCRIPTION_CHARACTERS: Final = 256
LAMBDA_RESERVED_VARIABLES: Final = ("AWS_", "LAMBDA_")  # prefixes that names in a function's environment must not have

# AWS CloudFormation and IAM.
STACK_NAME_CHARACTERS: Final = 128
TEMPLATE_BYTES: Final = MIB
STACK_LOOK_UPS: Final = 24  # uses of Fn::GetStackOutput; AWS has throttled 75 (aws/aws-cdk, issue 38010)
TEMPLATE_SECTIONS: Final = {"Resources": 500, "Outputs": 200, "Parameters": 200, "Mappings": 200}
LOGICAL_ID_CHARACTERS: Final = 255
ROLE_POLICIES_CHARACTERS: Final = 10_240  # all inline policies of a role, without white space
ROLE_TRUST_CHARACTERS: Final = 2_048
ROLE_MANAGED_POLICIES: Final = 10
BUCKET_POLICY_BYTES: Final = 20 * KIB

# Amazon CloudWatch.
ALARM_DESCRIPTION_CHARACTERS: Final = 1024
ALARM_METRICS: Final = 10  # in addition to the expression over them
ALARM_SECONDS: Final = 86_400  # all evaluation periods together
DASHBOARD_WIDGETS: Final = 500
WIDGET_METRICS: Final = 500

# AWS STS: length of a session's name, and the longest session that a role's session can request (role chaining).
SESSION_NAME_CHARACTERS: Final = 64
CHAINED_SESSION_SECONDS: Final = 3_600
#: STS's default quota for an account and a region.
STS_REQUESTS_PER_SECOND: Final = 600

# Amazon S3: smaller objects are written by one request, larger ones in parts of this size.
# A writer keeps one part in memory.
PART_BYTES: Final = 16 * MIB
S3_PUT_BYTES: Final = 5 * 1024 * MIB  # an update is stored by one request, so that S3 checks its SHA-256
# Transfers of devices and sites (docs/adr/0055-transfers-in-parts.md): larger files go in parts,
# which shrink on a bad link.
TRANSFER_PART_BYTES: Final = 8 * MIB
MIN_PART_BYTES: Final = 256 * KIB
PARTS_PER_OFFER: Final = 16  # presigned URLs for parts in one reply of the API
UPLOAD_SETBACKS: Final = 1  # how often the API may ask again for bytes that it has got, before the client pauses
JOINED_BYTES_A_SECOND: Final = 25_000_000  # a careful rate at which a function reads, checks and stores parts

# A training process caches the features of frozen layers in memory up to the first size, and on disk up to the second
# (edgetrain.models.runtime.features).
KEPT_FEATURES_BYTES: Final = 64 * MIB
STORED_FEATURES_BYTES: Final = 2048 * MIB
FEATURES_DISK_SHARE: Final = 0.75  # of the free space in the folder for temporary files
JOB_FEATURES_BYTES: Final = 16 * 1024 * MIB  # on disk, for all examples of a training job
# The total size of the user's cache of features on disk, and the largest features of one example that it takes. The
# second limit does not apply if the frozen layers round their output (`TaskSpec.has_rounded_features`).
SAVED_FEATURES_BYTES: Final = 16 * 1024 * MIB
SAVED_EXAMPLE_BYTES: Final = 64 * KIB
# A training job's images together with their fixed views, whose features it caches (training_jobs.batches).
FIXED_VIEWS_BYTES: Final = 1024 * MIB

# A function cannot load a training program with less memory.
MIN_MODEL_FUNCTION_MB: Final = 256
# EvaluateModel keeps a test set of up to this size from round to round.
KEPT_TEST_BYTES: Final = 128 * MIB
# An update of up to this size is stored while the next client trains.
OVERLAPPED_UPDATE_BYTES: Final = 32 * MIB
#: An aggregator keeps its updates in memory if together they have at most this size.
CACHED_UPDATES_BYTES: Final = 24 * MIB

# A detector's data: objects in one image, and the scaled images of one client and of the test and the validation set.
PICTURE_OBJECTS: Final = 256
CLIENT_IMAGES_BYTES: Final = 600 * MIB
MEASURED_IMAGES_BYTES: Final = 300 * MIB
MEASURED_TRAINING_IMAGES: Final = 100  # on which a detector is measured for its verdict
#: The fraction of training images that are set aside for validation, for a detector of photographs.
VALIDATION_SHARE: Final = 0.1
#: A task with this batch size means one step on all of a client's examples,
#: and DP-SGD then draws all of them by default.
WHOLE_BATCH: Final = 10_000
#: The fewest epochs of a central training whose default follows from the number of examples.
MIN_EPOCHS: Final = 4

# Amazon API Gateway (HTTP APIs) and SageMaker.
HTTP_API_PAYLOAD_BYTES: Final = 10 * MIB
HTTP_API_TIMEOUT_SECONDS: Final = 30
HTTP_API_AUDIENCES: Final = 50  # app clients whose tokens one authoriser accepts
SAGEMAKER_SERVERLESS_PAYLOAD_BYTES: Final = 4 * MIB
SERVERLESS_MEMORY_MB: Final = (1024, 2048, 3072, 4096, 5120, 6144)  # the sizes of a serverless endpoint
SERVERLESS_CONCURRENCY: Final = 200  # of one endpoint
SERVERLESS_NEW_ACCOUNT_CONCURRENCY: Final = 10  # of all endpoints together, until the quota is raised
SAGEMAKER_REALTIME_PAYLOAD_BYTES: Final = 25 * MIB
SAGEMAKER_MODEL_SECONDS: Final = 60
SAGEMAKER_TRAINING_SECONDS: Final = 28 * 86_400  # the longest a training job may run
TRAINING_FINISH_SECONDS: Final = 1_800  # after `max_seconds`, for a job to measure, export and upload its model

# The JSON body of a request without an image.
# Parsing a million unknown fields would take more memory than a function has.
MESSAGE_BYTES: Final = 64 * KIB

# An image sent for detection. As base64 it must fit into Lambda's payload.
IMAGE_BYTES: Final = 4_500_000
IMAGE_SIDE: Final = 4_096  # pixels
IMAGE_SCANS: Final = 50  # of a progressive JPEG: each costs a pass over all pixels, and usual files have ten
IMAGE_PARTS: Final = 5_000  # segments of a JPEG's header, chunks of a PNG: usual files have a few hundred at most
# An image that its owner imports is scaled down if it is larger than `IMAGE_SIDE`.
PHOTOGRAPH_BYTES: Final = 250_000_000
PHOTOGRAPH_SIDE: Final = 65_500  # pixels: a JPEG cannot have more
PHOTOGRAPH_PIXELS: Final = 300_000_000
DETECTION_SIDE: Final = 1_024  # pixels: images are scaled down to this before the endpoint receives them
DETECTION_SECONDS: Final = 25  # after that the caller is asked to retry
MAX_DETECTIONS: Final = 256  # in an image: as many as an example can have (`PICTURE_OBJECTS`)
USUAL_DETECTIONS: Final = 100  # a detector reports up to this many, as in COCO, unless its task has room for more
MAX_INSTANCES: Final = 16  # images that the endpoint takes in one batch
MAX_SLOW_INSTANCES: Final = 4  # for a detector on a large backbone: at 2 s a vCPU, the smallest endpoint needs 14 s
PREDICTION_BYTES: Final = 4_000_000  # of a request for predictions and of its reply; fits a serverless endpoint
PREDICTION_FILE_BYTES: Final = 80_000_000  # of a file that is sent in pieces
PREDICTION_FILE_ANSWERS: Final = 3_000_000  # for such a file: they take minutes, and a phone has to hold them
PREDICTION_FILE_EVENT_SECONDS: Final = 60  # how long it waits for a free function; the least that Lambda allows
PREDICTION_FILE_SECONDS: Final = 3_600  # after that, what its sender has left behind is deleted
PREDICTION_ROWS: Final = 10_000
PREDICTION_LOG_ROWS: Final = 200_000  # of one log in a request
PREDICTION_TEXT_INPUTS: Final = 2**23  # of all rows of a request: a short text becomes thousands of numbers
PREDICTION_TOKENS: Final = 2**14  # of all texts of a request: a sentence encoder needs up to 1 ms of a vCPU for each
PREDICTION_TOKEN_ROWS: Final = 512  # of such a request, because even an empty text takes as long as ten tokens
PREDICTION_WINDOW_NUMBERS: Final = 2**22  # of all windows of a request: a small file may hold hours of sound
PREDICTION_OTHER_COLUMNS: Final = 500  # of a request, besides those of its task
PREDICTION_NESTING: Final = 16  # of lists and objects in a request's JSON
PREDICTION_PIXELS: Final = 2 * IMAGE_SIDE**2  # of all images in a request
POINTER_SECONDS: Final = 1  # for which a container uses its copy of `served.json`

# The serving container.
SERVING_SECONDS: Final = 20  # waiting and processing of one request; less than DETECTION_SECONDS
SERVING_REQUESTS: Final = 32  # in progress at once; further requests are asked to retry
# A model's size times the number of its interpreters. Each needs about six times the model's size in memory.
SERVING_MODEL_BYTES: Final = 320 * MIB
ONNX_BYTES: Final = 512 * MIB  # of a trainer's model at an endpoint

# The API. Rates are requests a second over all callers; a burst is the number that may arrive at once.
API_RATE: Final = 100
API_BURST: Final = 200
DETECTION_RATE: Final = 50
DETECTION_BURST: Final = 100
PREDICTION_RATE: Final = 50
PREDICTION_BURST: Final = 100
OPENAPI_RATE: Final = 10
OPENAPI_BURST: Final = 20
#: The time-out of the API's functions: longer than DETECTION_SECONDS, and shorter than API Gateway's.
API_FUNCTION_SECONDS: Final = HTTP_API_TIMEOUT_SECONDS - 2
IMAGE_NAME_CHARACTERS: Final = 255
S3_METADATA_BYTES: Final = 2 * KIB  # all user metadata of an object
DOWNLOAD_SECONDS: Final = 15 * 60  # how long a presigned URL is valid
VERSIONS_PAGE: Final = 100
DEFAULT_VERSIONS_PAGE: Final = 20

# Runs through the API.
RUNS_PAGE: Final = 20
COMPARED_RUNS: Final = 8  # whose rounds one request returns
OVERVIEW_RUNS: Final = 1_000  # that an overview reads in addition to the newest runs
#: The largest page of a run's rounds. Here and below, `_PAGE` counts the items of one reply.
ROUNDS_PAGE: Final = 100
RUN_RATE: Final = 1  # each start costs what the run costs
RUN_BURST: Final = 5
PLAN_RATE: Final = 5  # a form asks while its user types
PLAN_BURST: Final = 20
OPERATOR_RATE: Final = 10  # changes of models, devices and sites
OPERATOR_BURST: Final = 50
PROMOTION_SECONDS: Final = 10 * 60  # for a cold endpoint to start, load a version and test it
FLEET_PAGE: Final = 100
DEFAULT_FLEET_PAGE: Final = 25
#: The record of changes: its largest and its usual page, and how long it keeps refused requests.
CHANGES_PAGE: Final = 100
DEFAULT_CHANGES_PAGE: Final = 25
REFUSED_CHANGE_DAYS: Final = 90
#: How long the API remembers an `Idempotency-Key`; its length; and its least length if it encrypts a stored secret.
ACTION_KEY_HOURS: Final = 24
MAX_ACTION_KEY_CHARACTERS: Final = 255
MIN_SECRET_ACTION_KEY_CHARACTERS: Final = 32
SEARCHED_CHANGES: Final = 1_000  # one request looks through this many for those of a device
#: A device's history: the changes of version and health that are shown, how long they are kept,
#: and its runs in each task.
SHOWN_DEVICE_STATES: Final = 50
DEVICE_STATE_DAYS: Final = 365
RECENT_DEVICE_RUNS: Final = 5

# Feedback: images with corrected boxes.
FEEDBACK_OBJECTS: Final = 256  # per image: a device sends up to `MAX_DETECTIONS`
FEEDBACK_RATE: Final = 10  # each request adds an image that stays
FEEDBACK_BURST: Final = 20
FEEDBACK_PAGE: Final = 100
DEFAULT_FEEDBACK_PAGE: Final = 20

# Devices (docs/devices.md).
ENROLMENT_SECONDS: Final = 3_600  # how long a code is valid
MAX_DEVICES_PER_CODE: Final = 1_000  # their ids are in one row
FLEET_NAME_DIGITS: Final = 8  # of a device's id, after its fleet's name
ENROLMENT_RATE: Final = 5
ENROLMENT_BURST: Final = 10
DEVICE_RATE: Final = 200  # 12,000 devices that each ask once a minute and ignore Retry-After
DEVICE_BURST: Final = 400
DEVICE_TOKEN_SECONDS: Final = 300  # how long a token that a device has signed is valid
DEVICE_CLOCK_SECONDS: Final = 60  # tolerated difference between a device's clock and the API's
#: How long API Gateway caches the authoriser's answer, and so how long a revoked device may still call.
DEVICE_AUTHORISED_SECONDS: Final = 60
DEVICE_REASON_CHARACTERS: Final = 500
DEVICE_NAMED_COLUMNS: Final = 10  # missing ones, in a report
DEVICE_COLUMN_CHARACTERS: Final = 100
DEVICE_REFUSED_SHARE: Final = 0.1  # of its recent input, from which a device is unhealthy
DEVICE_SILENT_SECONDS: Final = 2 * 24 * 3600  # without a report; twice the longest polling interval
SMALL_FLEET_DEVICES: Final = 100  # of a task: a request reads up to this many, and the stored summary of more
SAMPLED_DEVICES: Final = 1_000  # of a task: up to this many are counted, and the number of more is estimated from them
FLEET_CHANGED_DEVICES: Final = 250  # by one request that suspends, restores or revokes a whole fleet
FLEET_SEARCHED_DEVICES: Final = 500  # by one request for the unhealthy ones; fewer if they have several tasks
#: The version of its program that a device or a site reports.
SOFTWARE_CHARACTERS: Final = 40
# A roll-out halts when this fraction of the selected devices failed:
# at least one device, at most ROLLOUT_FAILED_DEVICES.
ROLLOUT_FAILED_SHARE: Final = 0.05
ROLLOUT_FAILED_DEVICES: Final = 20
# A roll-out counts as stalled when a device still does not run its version after the first of these times,
# or when the roll-out has covered only a part of the devices for the second.
ROLLOUT_TAKEN_SECONDS: Final = 24 * 3600
ROLLOUT_PART_SECONDS: Final = 7 * 24 * 3600
# Roll-outs in stages, and schedules. A tick is one call of WatchFleet or RunSchedules, which advance them.
TICK_MEMORY_MB: Final = 1_024
TICK_SECONDS: Final = 60  # between two calls of the functions that advance them
MAX_STAGES: Final = 10
MAX_STAGE_SECONDS: Final = 30 * 86_400
STAGE_WAITS: Final = 3  # a stage that lacks evidence halts after this many times its wait
MIN_STAGE_ANSWERS: Final = 200  # of the new version's devices together
STAGE_RUNNING_SHARE: Final = 0.8  # of the selected devices that are not silent
#: A stage halts if the share of its devices that refuse their input exceeds that of the other devices by more.
STAGE_REFUSING_SHARE: Final = 0.1
STAGE_IDLE_SECONDS: Final = 2 * 3_600  # without a report: a stage prefers other devices
STAGE_CHECKS: Final = 24  # a stage is judged after its first wait, and then this many times in each further wait
STAGE_DISTANCE: Final = 0.1  # between the histograms of answers that a stage compares; a smaller one passes
MAX_SCHEDULE_SECONDS: Final = 366 * 86_400  # between two attempts
MAX_BUDGET_DOLLARS: Final = 1e6  # of a run, and of a schedule's month
MAX_COMPARING_DEVICES: Final = 100  # that measure both versions for a schedule
#: The fewest examples behind a threshold, a range or a count that others see (`edgetrain.federated.small_groups`).
MIN_GROUP: Final = 10
# Counts of a version's input and answers. The distances are those of `edgetrain.federated.fleet.histograms`.
MAX_BIN: Final = 128  # bins are numbered from minus this to plus this
MAX_HISTOGRAMS: Final = 256
MAX_COUNTS_BYTES: Final = 64 * KIB  # a row of the state table holds four, and has at most 400 KB
MIN_COUNTED_ANSWERS: Final = 50  # in a part that leaves a device or an endpoint, and in a day that is judged
MIN_PART_GROUPS: Final = 5  # such a part also has enough answers for this many groups of `min_group`
MAX_COUNTED_LABELS: Final = 32  # of a task in which each label has its own histogram
MAX_REFERENCE_EXAMPLES: Final = 5_000
MAX_REFERENCE_IMAGES: Final = 500
OUTLIER_DEVIATIONS: Final = 6  # from the mean, beyond which a value gets a note if it is also far from the known range
OUTLIER_DEVIATIONS_WITHOUT_RANGE: Final = 10
MAX_OUTLIER_NOTES: Final = 10  # for one input
MIN_BATCH_ANSWERS: Final = 500  # when a finite input ends with this many answers, they are judged as a whole day
COUNTED_DAY_SECONDS: Final = 86_400
BASELINE_DAYS: Final = 7  # the first days of a source, with which its later days are compared
DRIFT_OF_SOURCE: Final = 0.125  # the distance from which one source, such as a device, counts as changed
DRIFT_OF_FLEET: Final = 0.075  # the same for all sources together
MIN_FLEET_SOURCES: Final = 5  # fewer are judged together by DRIFT_OF_SOURCE
DRIFT_OUTSIDE_SHARE: Final = 0.5  # of a number's values that are far from the training data, from which it has a fault
# The share of values outside the known bins from which a difference is reported. The first is for a column that is
# compared with the training data. The second is for summaries such as brightness, and for comparisons with a baseline.
UNCOVERED_COLUMN_SHARE: Final = 0.25
UNCOVERED_SHARE: Final = 0.9
FAULT_STEP_FACTOR: Final = 4  # by which a number's steps have to differ from the usual ones,
FAULT_DAYS: Final = 3  # on this many days in a row
DEVICE_LOST_SECONDS: Final = 8 * 86_400  # without a report, after which a silent device raises the alarm
MAX_POOLED_SOURCES: Final = 1_000
MAX_POOLED_HISTOGRAMS: Final = 10_000  # of their last days, which a tick judges in about two seconds
MAX_CHART_POINTS: Final = 400
MONITORING_DAYS: Final = 400  # for which a version's chart is kept
# A device's own limits.
DEVICE_MODEL_BYTES: Final = 512 * MIB
DEVICE_POLL_SECONDS: Final = 60
DEVICE_MAX_POLL_SECONDS: Final = 86_400  # that a device can announce
DEVICE_JITTER: Final = 0.25  # random part of a pause, so that devices that start together do not poll together
DEVICE_REPORT_SECONDS: Final = 600  # without news; news is reported at once
DEVICE_AWAY_SECONDS: Final = 900  # the longest pause between retries while the API does not answer
DEVICE_ERRORS_IN_ROW: Final = 3  # after this many the device returns to the previous version
DEVICE_TRIAL_IMAGES: Final = 5  # a new version is accepted after this many images without an error
DEVICE_TRIAL_STARTS: Final = 5  # how often the program may restart before that
DEVICE_DOUBT_SECONDS: Final = 60  # between two uploads of doubtful images
DEVICE_KEEP_MEGABYTES: Final = 500  # of the folder of --keep, by default
DEVICE_KEEP_FREE_MEGABYTES: Final = 200  # that --keep leaves free on its disk
DEVICE_KEEP_SECONDS: Final = 10  # between two kept frames of a live camera
DEVICE_KEEP_LOOK_SECONDS: Final = 1  # between two doubtful frames that are compared with the kept ones
DEVICE_KEEP_SCENES: Final = 2_000  # kept images that are remembered, so that their scenes are not kept again
DEVICE_MIN_FPS: Final = 0.00001  # of a camera: about one image a day
MAX_REMEMBERED_NOTES: Final = 1_000  # that a device has printed, and does not repeat
MAX_FOLLOWED_FILES: Final = 100  # of a watched folder whose readers stay in memory although they do not grow
DEVICE_QUEUE_IMAGES: Final = 1_000
DEVICE_QUEUE_BYTES: Final = 200 * MIB

# Numbers of a round's mask that the keeper sums in one call: encoded as base64 they fit into Lambda's response.
MASKS_AT_ONCE: Final = 2**19

# Limits for files that others wrote.
SAFETENSORS_HEADER_BYTES: Final = MIB
MAX_TENSORS: Final = 10_000
MAX_DIMENSIONS: Final = 32

# A run (edgetrain.contracts.RunInput).
MAX_ROUNDS: Final = 10_000
MUON_TENSOR: Final = 2**22  # numbers of one weight with `fedmuon`, which holds about 15 copies of it in float64
MAX_CLIENT_STEPS: Final = 1_000_000  # of a client in a round
MAX_COHORT: Final = 10_000
MAX_COMBINED: Final = 1_000  # clients of a round whose updates a robust rule combines
MAX_COMPARED: Final = 300  # the same for rules that compare every pair of updates
ROUNDS_PER_EXECUTION: Final = 50
# Events that an execution of a run may use if no step is retried:
# the other half is reserved for retries (docs/adr/0015).
HISTORY_BUDGET: Final = HISTORY_EVENTS // 2
MAX_CONCURRENCY: Final = 1_000  # functions that train at the same time
# A round's deadline, and its batches (docs/adr/0004).
MAX_ROUND_TIMEOUT_SECONDS: Final = 43_200  # half of the day for which tickets and updates are kept at least
MAX_BATCH_SECONDS: Final = LAMBDA_TIMEOUT_SECONDS - 30
BATCH_SECONDS: Final = 600  # a longer round has one batch for each function and each of these periods
BATCH_CLIENTS: Final = 30  # the default deadline allows BATCH_SECONDS for this many clients of one function
MAX_BATCHES: Final = 1_000  # their outputs must fit into a state's payload
MAX_TRAINER_FILES: Final = 100  # that a trainer names; each ticket has a URL for each
MAX_SITES: Final = 100  # each answer of a site reads the rows of all others
MAX_SITE_TASKS: Final = 20  # their prefixes must fit into a role's policy
MAX_WAKES_PER_DAY: Final = 100_000  # the largest `wakes_per_day` in a site's policy
INVITATION_DAYS: Final = 14
INLINE_UPDATE_BYTES: Final = MIB  # a site sends a smaller update within its answer, which saves two requests
SITE_ANSWER_BYTES: Final = 2 * MIB
SITE_DECLARATION_BYTES: Final = 300_000  # its row may have 400 KB; each run with other noise adds 80 bytes
SITE_WORK_DAYS: Final = 7  # a run that is resumed later gets a new update, which is charged again
SITE_FILES_DAYS: Final = SITE_WORK_DAYS - 2  # for which a trainer's files are reused: two jobs of a day may follow
SITE_FILE_BYTES: Final = 20_000_000_000  # the courier checks and stores a file within one invocation
SITE_POLL_SECONDS: Final = 5  # between the requests of a site on a server
SITE_WAIT_SECONDS: Final = 960  # the default wait for a site's answer; its function may take 900
MAX_EVALUATION_CLIENTS: Final = 1_000  # EvaluateModel tests on them one after the other
DEFAULT_MAX_CONCURRENCY: Final = 10  # Lambda's quota of concurrent executions in a new account
SPARE_EXECUTIONS: Final = 3  # of the quota, which a run without `max_concurrency` leaves to the API and the ticks
THROTTLED_PAUSE_SECONDS: Final = 15  # the longest pause of a throttled batch in an ordinary round
AUXILIARY_NUMBERS: Final = 2**22  # in a strategy's auxiliary tensor that has a shape: CloseRound reads it at once
RUNS_WITH_STATE: Final = 50  # for which a device's row has its last counted update, and a folder its state
PERSONAL_EVALUATIONS: Final = 50  # clients that measure their own models, unless the run has evaluation_clients
#: The default and the largest value of a run's `max_abs_delta`, which bounds the change of a weight in an update.
DEFAULT_MAX_ABS_DELTA: Final = 8.0
MAX_ABS_DELTA: Final = 2.0**20
#: The default of a run's `max_examples`.
DEFAULT_MAX_EXAMPLES: Final = 2**20
#: A run raises that default to this many if an imported client needs it.
MAX_CLIENT_EXAMPLES: Final = 2**26
#: The most integers in a learner's update, which is read whole, and the most that one example may add to one of them.
MAX_SUMS: Final = 2**24
MAX_TERM: Final = 2**42
#: The largest layer that `Linear` takes, and the number of features to which it projects more.
MAX_LINEAR_FEATURES: Final = 8192
MAX_LINEAR_OUTPUTS: Final = 1000
MAX_SOLVED_FEATURES: Final = 1664
#: The most features of a layer that is refined, and the most of them whose covariances clients sum.
MAX_REFINED_FEATURES: Final = 2**15
MAX_WHITENED_FEATURES: Final = 512
#: The most weights of such a layer. An update has four sums for each, and some more.
MAX_REFINED_WEIGHTS: Final = MAX_SUMS // 5
#: The inputs that a learner gets at once, and what a process keeps for it between rounds.
LEARNER_BATCH_BYTES: Final = 32 * MIB
LEARNER_CACHE_BYTES: Final = 256 * MIB
#: The columns whose importance a round records, and a report lists.
MAX_RANKED_COLUMNS: Final = 20

# Devices and browsers in a run (docs/device_training.md).
MAX_DEVICE_WAIT_SECONDS: Final = 86_400
SITE_JOB_SLACK_SECONDS: Final = 300  # after a ticket's deadline, for a site's job to write its notes and to end
#: The longest work of a site's job. A ticket's deadline comes first.
SITE_JOB_SECONDS: Final = MAX_DEVICE_WAIT_SECONDS + 60
MAX_SITE_JOB_DISK_MB: Final = 16_384 * 1024  # the largest EBS volume
#: A device reports its own number of examples, which weights its update. By default it counts for at most this many.
DEFAULT_DEVICE_EXAMPLES: Final = 1_000
MIN_TICKET_SECONDS: Final = 2  # no client is asked to train for less
HEARTBEAT_SECONDS: Final = 20  # between two heartbeats while a device trains
CHECK_INS_A_SECOND: Final = 50  # of the whole fleet, for work and for models: pauses are chosen accordingly
LIVE_PAUSE_SECONDS: Final = 1  # the shortest pause between two check-ins while a run is in progress
IDLE_PAUSE_SECONDS: Final = 30  # the same while no run is in progress
SLEEP_SECONDS_PER_DEVICE: Final = 0.6  # the pause of an idle fleet grows with its size, up to:
MAX_SLEEP_SECONDS: Final = 600
IDLE_REPORT_SECONDS: Final = 3_600  # between a sleeping device's reports without news
AWAKE_SECONDS: Final = 86_400  # for which devices keep short pauses after a run or a change of a roll-out
LIVE_SECONDS: Final = 120  # a run counts as in progress for this long after its last round's deadline
CHECK_IN_KEPT_SECONDS: Final = 300  # how often a device's availability is stored
MAX_AWAITED_CLIENTS: Final = 1_000  # up to this many clients, a round ends as soon as all have answered or declined
CHECK_IN_DAYS: Final = 30  # the row of a client that has never taken part expires this long after its last request
REFUSED_IN_ROW: Final = 3  # a client is suspended after this many refused updates in a row
NEW_BROWSERS: Final = 5  # per person and day
UPDATE_HEADER_BYTES: Final = 64 * KIB  # allowed size of an update beyond the model's size
CONTRIBUTION_RATE: Final = 200  # requests of browsers for work, heartbeats and updates
CONTRIBUTION_BURST: Final = 400

#: The longest time after which updates can be set to expire.
MAX_KEEP_UPDATES_DAYS: Final = 3650
#: How long buckets keep deleted and replaced objects: by default as long as DynamoDB can restore a table, and at most.
DEFAULT_RECOVERY_DAYS: Final = 35
MAX_RECOVERY_DAYS: Final = 3650

#: Whole numbers in a tally: the counts and sums that a site or a device sends about its test set or its tables.
TALLY_NUMBERS: Final = 16_384
#: Whole numbers that follow a tally, and count what its owner has left out (`edgetrain.federated.sums.omissions`).
OMISSION_NUMBERS: Final = 24
#: Whole numbers that may follow these, with sums over the examples' sources and weights.
SUPPLEMENT_NUMBERS: Final = 4096
#: Whole numbers of a score histogram, which may come last (`edgetrain.models.runtime.metrics.score_histograms`).
HISTOGRAM_NUMBERS: Final = 320
#: A message with a tally, whose numbers have 8 bytes each. Base64 takes four characters for each three bytes, rounded
#: up.
TALLY_MESSAGE_BYTES: Final = MESSAGE_BYTES + 4 * -(-8 * (TALLY_NUMBERS + SUPPLEMENT_NUMBERS + HISTOGRAM_NUMBERS) // 3)
#: The most tallies of devices in one sum. They are all in memory, and 2,047 would be too many for its digits.
MAX_TALLIES: Final = 1000
#: The test examples of a round's devices together. Fewer say too little to be worth holding out.
MIN_MEASURED: Final = 20
#: The whole numbers of a tally that one sum of fractions takes (`edgetrain.federated.sums.wide_sums`).
SUM_DIGITS: Final = 6
#: The logit of a class that a model lacks. It is finite, so that cross-entropies are, too.
NEVER_LOGIT: Final = -100.0
#: Clients times classes, whose counts a data set's index keeps. Every round reads the index.
MAX_CLIENT_LABEL_COUNTS: Final = 250_000
#: Clients on a page of a task's data, and the classes that it names.
CLIENTS_PAGE: Final = 50
MAX_DESCRIBED_CLASSES: Final = 100

#: Sound files and streams: samples a second, channels, a file's length, and the bytes before a stream's first sample.
MIN_SOUND_RATE: Final = 2_000
MAX_SOUND_RATE: Final = 384_000
MAX_STREAM_RATES: Final = 10  # of WAV files in a row: the filter for an unusual rate takes a second to design
MAX_SOUND_CHANNELS: Final = 32
MAX_SOUND_HOURS: Final = 24
WAV_HEADER_BYTES: Final = MIB
#: A window of sound: its length, how many windows may share a sample, and its noisy copies.
MIN_SOUND_WINDOW_SECONDS: Final = 0.5
MAX_SOUND_WINDOW_SECONDS: Final = 10
MAX_SOUND_OVERLAP: Final = 20
MAX_SOUND_COPIES: Final = 8
#: The windows of one labelled recording, with their copies.
RECORDING_EXAMPLES_BYTES: Final = 600 * MIB

#: Tables and logs: the characters of a line of text, and the columns of a row.
MAX_LINE_CHARACTERS: Final = 4_000_000
MAX_TABLE_COLUMNS: Final = 100_000

#: Logs: the samples and the channels of a window, and the samples in a second.
MIN_WINDOW_SAMPLES: Final = 8
MAX_WINDOW_SAMPLES: Final = 4096
MAX_LOG_CHANNELS: Final = 64
MAX_LOG_RATE: Final = 100_000
#: Rows of a log that wait for its clock to advance.
MAX_ROWS_AT_ONCE: Final = 100_000
#: The windows of one client. They may also take at most half of the machine's memory.
MAX_WINDOWS_BYTES: Final = 4096 * MIB
