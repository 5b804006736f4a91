"""The patterns with which IAM grants name a kind of object, or a kind of row in the state table.

All stacks build their grants (`edgetrain.common.grants`) from this table. A pattern has to match the keys that
`edgetrain.keys` or `edgetrain.common.row_keys` builds. As in IAM, `*` matches any characters, including slashes.
"""

from typing import Final

from edgetrain import keys
from edgetrain.common import row_keys

# RunsBucket, by kind of object (edgetrain/keys.py makes the keys).
RUN_FILES: Final = "runs/*"
RUN: Final = "runs/*/run.json"
GLOBALS: Final = "runs/*/globals/*.safetensors"
INITIAL: Final = "runs/*/globals/00000.safetensors"
COHORT: Final = "runs/*/rounds/*/cohort.json"
PRIVACY: Final = "runs/*/rounds/*/privacy.json"
# How a round's clients are divided among the invocations of TrainClient.
BATCHES: Final = "runs/*/rounds/*/batches.json"
UPDATES: Final = "runs/*/rounds/*/updates/*.safetensors"
UPDATE_PARTS: Final = "uploads/*"
TALLIES: Final = "runs/*/rounds/*/tallies/*.json"
SEALED: Final = "runs/*/rounds/*/sealed.json"
# The sums of a round's tiles.
PARTIALS: Final = "runs/*/rounds/*/partials/*"
# The arrays of a strategy's state after a round.
STATE: Final = "runs/*/rounds/*/state/*.f64"
# The mask keeper's answer, which unmasks a round's sum.
MASKS: Final = "runs/*/rounds/*/masks.bin"
# The last counted update of each client, if clients keep state.
COUNTED: Final = "runs/*/rounds/*/counted.json"
CLOSED: Final = "runs/*/rounds/*/closed.json"
EVALUATED: Final = "runs/*/rounds/*/evaluated.json"
REPORTED: Final = "runs/*/rounds/*/reported.json"
QUALITY: Final = "runs/*/rounds/*/quality.json"
# Histograms of the rows that clients have trained on, and those with which a published model's use is compared.
TRAINING_COUNTS: Final = "runs/*/rounds/*/training_counts.json"
RUN_REFERENCES: Final = "runs/*/rounds/*/reference.json"
# The statistics of layers such as BatchNormalization, computed on the test set.
STATISTICS: Final = "runs/*/rounds/*/statistics.safetensors"
NOISE_SEEDS: Final = "runs/*/noise/seed"
DELETIONS: Final = "runs/*/deletions/*"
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
DATA_POINTER: Final = "datasets/*/current.json"
DATA_INDEX: Final = "datasets/*/index.json"
TEST_DATA: Final = "datasets/*/test.safetensors"
VALIDATION_DATA: Final = "datasets/*/validation.safetensors"
ANNOTATIONS: Final = "datasets/*/instances_*.json"
IMAGES: Final = "datasets/*/pictures/*"
#: SageMaker's lists of the images that a job reads.
IMAGE_LISTS: Final = "datasets/*.manifest"
INCOMING: Final = f"{keys.INCOMING_PREFIX}*"
FEEDBACK: Final = f"{keys.FEEDBACK_PREFIX}*"
# The state table, by kind of row.
SEALS: Final = "RUN#*#ROUND#*"
CLIENT_ROWS: Final = "RUN#*#CLIENT#*"
VERSION_ROWS: Final = "MODEL#*"
OPEN_ROUNDS: Final = "OPEN#*"
TICKETS: Final = "TICKETS#*"
CHECK_INS: Final = "CHECK-INS#*"
REPORTERS: Final = row_keys.dynamo_reporters("*")
SITE_WORK: Final = row_keys.dynamo_site_work("*")
DEVICE_STATES: Final = row_keys.dynamo_device_states("*")
WATCHES: Final = row_keys.dynamo_watches("*", "*")
DRIFT: Final = row_keys.dynamo_drift("*", "*")
EVALUATIONS: Final = row_keys.dynamo_evaluations("*", "*")
# ModelsBucket.
PROGRAMS: Final = "programs/*"
MODELS: Final = "models/*"
STRATEGIES: Final = "strategies/*"
DELETED_VERSIONS: Final = f"models/*/{keys.DELETED_FILE}"
MANIFESTS: Final = f"models/*/{keys.MANIFEST_FILE}"
DETECTORS: Final = f"models/*/{keys.DETECTOR_FILE}"
VERSION_SPECS: Final = f"models/*/{keys.SPEC_FILE}"
ONNX_SPECS: Final = f"models/*/{keys.ONNX_SPEC_FILE}"
#: The files that say which input a version takes, and what it answers.
INTERFACES: Final = (MANIFESTS, ONNX_SPECS, VERSION_SPECS, DETECTORS)
VERSION_WEIGHTS: Final = f"models/*/{keys.WEIGHTS_FILE}"
VERSION_PROGRAMS: Final = f"models/*/{keys.PROGRAM_FILE}"
VERSION_REFERENCES: Final = f"models/*/{keys.REFERENCE_FILE}"
BASE_VERSIONS: Final = (MANIFESTS, VERSION_SPECS, VERSION_WEIGHTS, VERSION_PROGRAMS)
FROZEN_MODELS: Final = f"models/*/{keys.MODEL_FILE}"
PROGRAM_POINTERS: Final = keys.program_pointer("*")
PROGRAM_SPECS: Final = f"{keys.PROGRAMS_PREFIX}*/{keys.SPEC_FILE}"
SERVED: Final = keys.served_pointer("*")
COMPARISONS: Final = f"models/*/{keys.COMPARISON_FILE}"
ALLOWED_ROLLOUTS: Final = keys.allowed_rollout("*")
SIGNATURES: Final = f"models/*/{keys.SIGNATURE_FILE}"
TASK_ARCHIVES: Final = f"{keys.TASKS_PREFIX}*"
JOBS: Final = "jobs/*"
#: SageMaker deletes in S3 what a job deletes in its folder.
CHECKPOINTS: Final = "jobs/*/checkpoints/*"
JOB_MODELS: Final = "jobs/*/model.tar.gz"
