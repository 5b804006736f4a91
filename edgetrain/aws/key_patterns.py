"""The patterns with which IAM grants name a kind of object, or a kind of row in the state table.

All stacks build their grants (`edgetrain.aws.grants`) from this table. A pattern has to match the keys that
`edgetrain.keys` or `edgetrain.aws.row_keys` builds. As in IAM, `*` matches any characters, including slashes.

A pattern grants nothing by itself, but widening one widens every grant that uses it. docs/reference/objects.md says
which step reads and writes each object.
"""

from typing import Final

from edgetrain import keys
from edgetrain.aws import row_keys

# RunsBucket, by kind of object (edgetrain/keys.py makes the keys).
RUN_FILES: Final = "runs/*"
# The record with which a run begins.
RUN: Final = "runs/*/run.json"
# The global model after each round, and before the first.
GLOBALS: Final = "runs/*/globals/*.safetensors"
INITIAL: Final = "runs/*/globals/00000.safetensors"
# A round's selected clients with their settings; and for a private run, its noise, epsilon and drawn clients.
COHORT: Final = "runs/*/rounds/*/cohort.json"
PRIVACY: Final = "runs/*/rounds/*/privacy.json"
# How a round's clients are divided among the invocations of TrainClient.
BATCHES: Final = "runs/*/rounds/*/batches.json"
UPDATES: Final = "runs/*/rounds/*/updates/*.safetensors"
# Parts of updates that devices and sites are still uploading.
UPDATE_PARTS: Final = "uploads/*"
# Files that are sent for predictions, and their answers.
PREDICTION_FILES: Final = f"{keys.PREDICTIONS_PREFIX}*"
# The counts and sums from devices' own test sets.
TALLIES: Final = "runs/*/rounds/*/tallies/*.json"
# The list of the updates that count in a round.
SEALED: Final = "runs/*/rounds/*/sealed.json"
# The sums of a round's tiles.
PARTIALS: Final = "runs/*/rounds/*/partials/*"
# The arrays of a strategy's state after a round.
STATE: Final = "runs/*/rounds/*/state/*.f64"
# For secure aggregation: the sum of the counted clients' masks, which the mask keeper sends to unmask a round's sum.
MASKS: Final = "runs/*/rounds/*/masks.bin"
# The last counted update of each client, if clients keep state.
COUNTED: Final = "runs/*/rounds/*/counted.json"
# The record that ends a round; its model's metrics from EvaluateModel; those that sites or devices have reported; and
# the detailed results of the model that is published.
CLOSED: Final = "runs/*/rounds/*/closed.json"
EVALUATED: Final = "runs/*/rounds/*/evaluated.json"
REPORTED: Final = "runs/*/rounds/*/reported.json"
QUALITY: Final = "runs/*/rounds/*/quality.json"
# Histograms of the rows that clients have trained on, and those with which a published model's use is compared.
TRAINING_COUNTS: Final = "runs/*/rounds/*/training_counts.json"
RUN_REFERENCES: Final = "runs/*/rounds/*/reference.json"
# The statistics of layers such as BatchNormalization, computed on the test set.
STATISTICS: Final = "runs/*/rounds/*/statistics.safetensors"
# The secret from which a private run's noise and selection of clients are drawn.
NOISE_SEEDS: Final = "runs/*/noise/seed"
# The records of updates that were erased or have expired.
DELETIONS: Final = "runs/*/deletions/*"
# The reports of runs. An interim one is written on request, and `REPORTS` matches it, too.
REPORTS: Final = "runs/*/reports/*.html"
INTERIM_REPORTS: Final = keys.interim_report("*", "*")
# The records of central trainings.
TRAINING_FILES: Final = f"{keys.TRAININGS_PREFIX}*"
TRAINING: Final = keys.training_file("*", keys.TRAINING_FILE)
SCORED: Final = keys.training_file("*", keys.SCORED_FILE)
PROMOTION: Final = keys.training_file("*", keys.PROMOTION_FILE)
OUTCOME: Final = keys.training_file("*", keys.OUTCOME_FILE)
TRAINING_REPORT: Final = keys.training_file("*", keys.TRAINING_REPORT_FILE)
TRAINING_RECORDS: Final = (TRAINING, SCORED, OUTCOME, keys.training_file("*", keys.DELETED_FILE))
# DataBucket.
DATA_SETS: Final = "datasets/*"
# The record that names a task's current data set, and the one that describes each data set.
DATA_POINTER: Final = "datasets/*/current.json"
DATA_INDEX: Final = "datasets/*/index.json"
TEST_DATA: Final = "datasets/*/test.safetensors"
VALIDATION_DATA: Final = "datasets/*/validation.safetensors"
# A detector's COCO files, and its images.
ANNOTATIONS: Final = "datasets/*/instances_*.json"
IMAGES: Final = "datasets/*/pictures/*"
#: SageMaker's lists of the images that a job reads.
IMAGE_LISTS: Final = "datasets/*.manifest"
# Images that were sent for detection, and those that were sent as feedback.
INCOMING: Final = f"{keys.INCOMING_PREFIX}*"
FEEDBACK: Final = f"{keys.FEEDBACK_PREFIX}*"
# The state table, by kind of row. These patterns match partition keys, because IAM cannot restrict by sort key.
SEALS: Final = "RUN#*#ROUND#*"
# A client's receipts and refusals in a run.
CLIENT_ROWS: Final = "RUN#*#CLIENT#*"
# The numbers that a task's versions have taken.
VERSION_ROWS: Final = "MODEL#*"
# The rounds that devices may join, with their secrets.
OPEN_ROUNDS: Final = "OPEN#*"
TICKETS: Final = "TICKETS#*"
# The devices and browsers that ask for work, and the index of private rounds.
CHECK_INS: Final = "CHECK-INS#*"
# The devices that report on a task; a site's latest work in each run; the changes of a device's version and health.
REPORTERS: Final = row_keys.dynamo_reporters("*")
SITE_WORK: Final = row_keys.dynamo_site_work("*")
DEVICE_STATES: Final = row_keys.dynamo_device_states("*")
# For each version: the counts that monitoring has received, its judgements of drift, and the evaluations.
WATCHES: Final = row_keys.dynamo_watches("*", "*")
DRIFT: Final = row_keys.dynamo_drift("*", "*")
EVALUATIONS: Final = row_keys.dynamo_evaluations("*", "*")
# ModelsBucket.
# Training programs, published versions, and the sources of users' strategies.
PROGRAMS: Final = "programs/*"
MODELS: Final = "models/*"
STRATEGIES: Final = "strategies/*"
DELETED_VERSIONS: Final = f"models/*/{keys.DELETED_FILE}"
LAPSES: Final = f"models/*/{keys.LAPSE_FILE}"
MANIFESTS: Final = f"models/*/{keys.MANIFEST_FILE}"
DETECTORS: Final = f"models/*/{keys.DETECTOR_FILE}"
VERSION_SPECS: Final = f"models/*/{keys.SPEC_FILE}"
ONNX_SPECS: Final = f"models/*/{keys.ONNX_SPEC_FILE}"
#: The files that say which input a version takes, and what it answers.
INTERFACES: Final = (MANIFESTS, ONNX_SPECS, VERSION_SPECS, DETECTORS)
VERSION_WEIGHTS: Final = f"models/*/{keys.WEIGHTS_FILE}"
VERSION_PROGRAMS: Final = f"models/*/{keys.PROGRAM_FILE}"
# The histograms with which monitoring compares a version's use.
VERSION_REFERENCES: Final = f"models/*/{keys.REFERENCE_FILE}"
#: The files that are read to continue training from a version.
BASE_VERSIONS: Final = (MANIFESTS, LAPSES, VERSION_SPECS, VERSION_WEIGHTS, VERSION_PROGRAMS)
# A version's model for inference, which has its weights inside.
FROZEN_MODELS: Final = f"models/*/{keys.MODEL_FILE}"
# The record that names a task's current program.
PROGRAM_POINTERS: Final = keys.program_pointer("*")
PROGRAM_SPECS: Final = f"{keys.PROGRAMS_PREFIX}*/{keys.SPEC_FILE}"
# The record that names a task's live version.
SERVED: Final = keys.served_pointer("*")
# The results of two versions on the same examples.
COMPARISONS: Final = f"models/*/{keys.COMPARISON_FILE}"
# What the successors of a version have to reach.
YARDSTICKS: Final = f"models/*/{keys.YARDSTICK_FILE}"
# The copies of the tasks' privacy budgets, and with them the mark of a restore.
BUDGET_COPIES: Final = keys.budget_copy("*")
BUDGET_EVIDENCE: Final = "budgets/*"
# The stages in which a task's schedule may roll out.
ALLOWED_ROLLOUTS: Final = keys.allowed_rollout("*")
SIGNATURES: Final = f"models/*/{keys.SIGNATURE_FILE}"
#: The files that open or close a version: an operator's decision, the signature of its roll-out, and its lost epsilon.
OPENNESS: Final = (f"models/*/{keys.ACCESS_FILE}", SIGNATURES, LAPSES)
# The files of tasks that training jobs download, and below `jobs/` what these jobs write.
TASK_ARCHIVES: Final = f"{keys.TASKS_PREFIX}*"
JOBS: Final = "jobs/*"
#: SageMaker deletes in S3 what a job deletes in its folder.
CHECKPOINTS: Final = "jobs/*/checkpoints/*"
JOB_MODELS: Final = "jobs/*/model.tar.gz"
