"""Build the keys of the objects in a deployment's three buckets. No other module builds one.

DataBucket has the imported data, ModelsBucket the programs and the published versions, and RunsBucket what runs and
central trainings write. docs/reference/objects.md says who reads and writes what. IAM grants match these keys by the
patterns of `edgetrain.aws.key_patterns`, so a new kind of object needs a pattern there, too.

Rounds count from 1. `globals/00000` holds the initial weights; round r starts from `globals/(r-1)` and writes
`globals/r`. Most numbers are padded with zeros, so that S3 lists them in order.

- A *program* is one build of a task's model for training. A *version* is a published model, with a *manifest* that
  lists its files. A *pointer* is a small record that names the current data set, program or version.
- A *trainer* is a task's own training code, which takes the place of a compiled program.
- An example's *side* says whether it was used for training or for testing. A deleted data set keeps the sides, so that
  later imports and evaluations still recognise examples on which a model was trained.
- An *erasure* removes one client's data from everything that is stored.
- *Reference histograms* describe the usual input of a model. Monitoring compares later input with them.
"""

import re
from typing import Final

# --- DataBucket --------------------------------------------------------------------------------------


#: The record that describes a data set and lists its clients.
INDEX_FILE: Final = "index.json"
#: The keys of one client's examples, or of their *sides*: whether each was used for training or for testing.
CLIENT_DATA: Final = re.compile(r"datasets/[^/]+/[^/]+/(?:clients|client-tests|sides)/(?P<client>[^/]+)\.safetensors")
#: The keys of the files that may have examples or annotations of all clients.
COMMON_DATA: Final = re.compile(
    r"datasets/[^/]+/[^/]+/(?:(?:test|validation)\.safetensors|instances_\w+\.json|\w+\.manifest)"
)
#: The keys that pruning deletes from a data set. They do not include its index and its sides, which stay.
DATASET_CONTENT: Final = re.compile(rf"datasets/[^/]+/[^/]+/(?:clients|client-tests)/.+|{COMMON_DATA.pattern}")


def datasets_prefix(task: str) -> str:
    """Return the prefix of all data of a task."""
    return f"datasets/{task}/"


def dataset_prefix(task: str, dataset_id: str) -> str:
    return f"datasets/{task}/{dataset_id}/"


def dataset_index(task: str, dataset_id: str) -> str:
    return f"datasets/{task}/{dataset_id}/{INDEX_FILE}"


def dataset_pointer(task: str) -> str:
    """Return the key of the record that names a task's current import.

    Each import replaces this record, whereas a data set stays as it is until it is deleted or a client is erased.
    """
    return f"datasets/{task}/current.json"


def known_sides(task: str) -> str:
    """Return the key of the summary of which examples a task's models were trained and tested on."""
    return f"datasets/{task}/sides.npz"


def dataset_sides_prefix(task: str, dataset_id: str) -> str:
    """Return the prefix of all keys of `dataset_sides`. It has no final slash, so that it covers both forms."""
    return f"datasets/{task}/{dataset_id}/sides"


def dataset_sides(task: str, dataset_id: str, client: str = "") -> str:
    """Return the key at which a deleted data set keeps the sides of a client's examples.

    Without `client`, the key is for the examples that belong to no client.
    """
    prefix = dataset_sides_prefix(task, dataset_id)
    return f"{prefix}/{client}.safetensors" if client else f"{prefix}.safetensors"


def client_data(task: str, dataset_id: str, client: str) -> str:
    return f"datasets/{task}/{dataset_id}/clients/{client}.safetensors"


def client_test_data(task: str, dataset_id: str, client: str) -> str:
    """Return the key of a client's own test set."""
    return f"datasets/{task}/{dataset_id}/client-tests/{client}.safetensors"


def test_data(task: str, dataset_id: str) -> str:
    return f"datasets/{task}/{dataset_id}/test.safetensors"


# The examples that an import holds out for validation, in addition to its test set.
def validation_data(task: str, dataset_id: str) -> str:
    return f"datasets/{task}/{dataset_id}/validation.safetensors"


#: What clients keep between rounds. A site and a device have the same keys in their own bucket or folder.
STATES_PREFIX: Final = "client-state/"
CLIENT_STATE: Final = re.compile(rf"{STATES_PREFIX}(?P<client>[^/]+)/(?P<run>[^/]+)/")


def client_states(client: str, run_id: str) -> str:
    """Return the prefix of a client's states in a run."""
    return f"{STATES_PREFIX}{client}/{run_id}/"


def client_state(client: str, run_id: str, round_number: int, update_sha256: str) -> str:
    """Return the key of the state with which a client continues if the round accepts the update with this checksum."""
    return f"{client_states(client, run_id)}{round_number:05d}-{update_sha256}.safetensors"


def own_model(client: str, run_id: str) -> str:
    """Return the key under which a site or a device keeps the weights of its own model."""
    return f"{client_states(client, run_id)}own/{WEIGHTS_FILE}"


def own_model_spec(site: str, run_id: str) -> str:
    """Return the key under which a site keeps the `task.json` of its own model."""
    return f"{client_states(site, run_id)}own/{SPEC_FILE}"


def own_model_description(site: str, run_id: str) -> str:
    """Return the key of the sentences on how a site has chosen its own model. They are empty until it has."""
    return f"{client_states(site, run_id)}own/description.txt"


#: The camera name of images from feedback, in the COCO file that is used for training.
FEEDBACK_CAMERA: Final = "feedback"


def images_prefix(task: str) -> str:
    """Return the prefix of a detector's images. Their keys are content hashes, so data sets share them."""
    return f"datasets/{task}/pictures/"


def image_name(sha256: str, extension: str) -> str:
    """Return the name of an image in a data set's COCO file."""
    return f"{sha256}.{extension}"


def annotations(task: str, dataset_id: str, part: str) -> str:
    """Return the key of the COCO file for a data set's `train`, `validation` or `test` part."""
    return f"datasets/{task}/{dataset_id}/instances_{part}.json"


def channel_manifest(task: str, dataset_id: str, part: str) -> str:
    """Return the key of the manifest that SageMaker reads for a training job's channel."""
    return f"datasets/{task}/{dataset_id}/{part}.manifest"


#: Images sent for detection; S3 deletes them after a day.
INCOMING_PREFIX: Final = "incoming/"


def incoming_image(image_id: str, extension: str) -> str:
    """Return the key of an image as it was sent.

    The service chooses the id: no part of the key comes from the sender.
    """
    return f"{INCOMING_PREFIX}{image_id}.{extension}"


#: Images that people and devices send as feedback. Only the owner deletes them.
FEEDBACK_PREFIX: Final = "feedback/"


def feedback_image(task: str, feedback_id: str, extension: str) -> str:
    """Return the key of the image of one piece of feedback."""
    return f"{FEEDBACK_PREFIX}{task}/{feedback_id}.{extension}"


# --- ModelsBucket ------------------------------------------------------------------------------------

#: The compiled training program.
PROGRAM_FILE: Final = "program.tflite"
#: The code of a trainer. A task with a trainer has this file in place of `PROGRAM_FILE`.
TRAINER_FILE: Final = "trainer.tar.gz"
WEIGHTS_FILE: Final = "weights.safetensors"
SPEC_FILE: Final = "task.json"
MANIFEST_FILE: Final = "manifest.json"
COMPARISON_FILE: Final = "comparison.json"
#: What the successors of a version have to reach. Only a version that has passed the gate has this file.
YARDSTICK_FILE: Final = "yardstick.json"
SIGNATURE_FILE: Final = "manifest.sig"
#: The mark of a version or a central training that `edgetrain prune` has deleted.
DELETED_FILE: Final = "deleted.json"
#: Says that a version's epsilon no longer holds.
LAPSE_FILE: Final = "lapse.json"
#: The signature of the manifest as devices get it, if that differs: without the names of sites.
PUBLIC_SIGNATURE_FILE: Final = f"public/{SIGNATURE_FILE}"
MODEL_FILE: Final = "model.tflite"
#: A program's file: the frozen model without its weights.
TEMPLATE_FILE: Final = "model.template"
DETECTOR_FILE: Final = "detector.json"
LICENSE_FILE: Final = "LICENSE"
#: All licence notices of a program's pretrained networks, if its `LICENSE` lacks one of them. Versions then get this
#: text as their `LICENSE`. Unlike that file, it is not part of the program's id, so stored programs keep their ids.
NOTICES_FILE: Final = "NOTICES"
#: Next to a program, and in a saved folder: the Keras model as data, from which other formats are made.
#: It is not part of the program's id.
ARCHITECTURE_FILE: Final = "architecture.safetensors"
KERAS_FILE: Final = "model.keras"
#: An input with its expected output, by which a device or an endpoint checks a version.
SELF_TEST_FILE: Final = "self_test.json"
#: The reference histograms.
REFERENCE_FILE: Final = "reference.json"
#: In a download: a classifier's thresholds by class, and their rule. It is for people and other programs;
#: Edgetrain reads `SPEC_FILE`.
THRESHOLDS_FILE: Final = "class_thresholds.json"
#: In a download: all weights of a trainer, in their own types.
STATE_DICT_FILE: Final = "state_dict.safetensors"
#: An operator's decision whether everybody who can sign in may download a version.
ACCESS_FILE: Final = "access.json"
#: In the folder of a client's model: whose it is, and whether it differs from the shared one.
CLIENT_FILE: Final = "client_model.json"
#: In a saved folder: how to use the model without Edgetrain, for people and for their programs.
USAGE_FILE: Final = "USAGE.md"
USAGE_FACTS_FILE: Final = "usage.json"
#: In a saved folder: the tokenizer of its texts, for the library `tokenizers`. The hub has the same name for it.
TOKENIZER_FILE: Final = "tokenizer.json"
#: In a saved folder: the table of a regression.
COEFFICIENTS_FILE: Final = "coefficients.csv"
#: What a trainer's `export` writes in place of `MODEL_FILE`, and the record that attaches it to a published version.
ONNX_FILE: Final = "model.onnx"
ONNX_SPEC_FILE: Final = "onnx.json"
GOLDEN_FILE: Final = "golden.jpg"  # the image of a detector's self-test
#: All output of a central training's job, including the SavedModel.
ARCHIVE_FILE: Final = "model.tar.gz"
#: The keys by which an erasure finds versions: the two files that can contain test examples, and
#: the `DELETED_FILE` of a pruned version.
VERSION_EXAMPLES: Final = re.compile(r"models/[^/]+/(?P<version>[0-9]+)/(?:golden\.jpg|model\.tar\.gz|deleted\.json)")
#: The key of a version's reference histograms.
VERSION_REFERENCE: Final = re.compile(r"models/(?P<task>[^/]+)/(?P<version>[0-9]+)/reference\.json")


#: All training programs; each task has a pointer to its current build.
PROGRAMS_PREFIX: Final = "programs/"
POINTER_FILE: Final = "current.json"


#: Archives with what a central training's job needs and its container image lacks: a task's sources and pretrained
#: weights (`edgetrain.tasks.files.job_archive`).
TASKS_PREFIX: Final = "tasks/"


def job_archives(task: str) -> str:
    """Return the prefix of a task's archives for training jobs."""
    return f"{TASKS_PREFIX}{task}/"


def job_archive(task: str, program_id: str, task_sha256: str | None) -> str:
    """Return the key of a program's archive. `task_sha256` is the checksum of the task's sources, if it is known."""
    return f"{job_archives(task)}{program_id}/{task_sha256 or 'task'}.tar.gz"


def programs_prefix(task: str) -> str:
    return f"{PROGRAMS_PREFIX}{task}/"


def program_prefix(task: str, program_id: str) -> str:
    return f"{PROGRAMS_PREFIX}{task}/{program_id}/"


def program_file(task: str, program_id: str, name: str) -> str:
    return program_prefix(task, program_id) + name


def trainer_file(task: str, sha256: str) -> str:
    """Return the key of a file that a task's trainer names. All of the task's programs share it."""
    return f"{PROGRAMS_PREFIX}{task}/files/{sha256}"


def seeded_weights(task: str, program_id: str, seed: int) -> str:
    """Return the key of a program's initial weights that were drawn with another seed than the build's."""
    return program_file(task, program_id, f"weights-{seed}.safetensors")


def program_pointer(task: str) -> str:
    """Return the key of the record that names a task's current build.

    It is the only object of the task's programs that changes.
    """
    return f"{PROGRAMS_PREFIX}{task}/{POINTER_FILE}"


def strategy_file(sha256: str) -> str:
    """Return the key of a user's strategy source. It contains the source's SHA-256."""
    return f"strategies/{sha256}.py"


def models_prefix(task: str | None = None) -> str:
    """Return the prefix of all published versions, of one task or of all."""
    return "models/" if task is None else f"models/{task}/"


def allowed_rollout(task: str) -> str:
    """Return the key of the stages in which a task's schedule may roll out.

    Among the API's functions, only RollOutModel, which signs roll-outs, may write it. The plan is not taken from the
    state table, because anything that can write a row could then get a roll-out signed.
    """
    return f"schedules/{task}/rollout.json"


#: The record of the last restore of a whole deployment.
RESTORE_MARK: Final = "budgets/restore.json"


def budget_copy(task: str) -> str:
    """Return the key of the copy of a task's privacy budget, which shows if the state table goes back in time."""
    return f"budgets/tasks/{task}.json"


def served_pointer(task: str) -> str:
    """Return the key of the record that names the version served by a task's endpoint.

    If it is missing, the first version is served.
    """
    return f"models/{task}/served.json"


def model_file(task: str, version: int, name: str) -> str:
    return f"models/{task}/{version:06d}/{name}"


def is_version_record(key: str) -> bool:
    """Return whether a version's file describes it, and stays when the version is deleted."""
    records = (MANIFEST_FILE, SIGNATURE_FILE, SPEC_FILE, DETECTOR_FILE, ONNX_SPEC_FILE, ACCESS_FILE, DELETED_FILE)
    return key.rpartition("/")[2] in (*records, LAPSE_FILE)


def onnx_check(task: str, version: int) -> str:
    """Return the key of a version's `OnnxCheck`.

    It is named so that the grants to read the version's `ONNX_SPEC_FILE` cover it.
    """
    return model_file(task, version, f"measured/{ONNX_SPEC_FILE}")


def version_comparison(task: str, version: int, other: int) -> str:
    """Return the key of the results of two versions on the same examples. Their order does not matter."""
    return model_file(task, max(version, other), f"compared/{min(version, other):06d}/{COMPARISON_FILE}")


def attached_file(task: str, version: int, sha256: str, name: str) -> str:
    """Return the key of a file that was attached to a version after publication. Its `ONNX_SPEC_FILE` lists it."""
    return model_file(task, version, f"attached/{sha256}/{name}")


#: What SageMaker writes: checkpoints and the output of jobs. S3 deletes it after a month; published versions stay.
JOBS_PREFIX: Final = "jobs/"


def job_prefix(training_id: str) -> str:
    return f"{JOBS_PREFIX}{training_id}/"


def job_checkpoints(training_id: str) -> str:
    return f"{JOBS_PREFIX}{training_id}/checkpoints"


def job_output(training_id: str) -> str:
    return f"{JOBS_PREFIX}{training_id}/output"


def trained_archive(training_id: str, job_name: str) -> str:
    """Return the key at which SageMaker stores a job's model, below the output path of the job."""
    return f"{job_output(training_id)}/{job_name}/output/model.tar.gz"


# --- RunsBucket --------------------------------------------------------------------------------------


# The record with which StartRun begins a run.
def run_record(run_id: str) -> str:
    return f"runs/{run_id}/run.json"


def central_comparison(run_id: str) -> str:
    """Return the key of an empty marker: `edgetrain compare` has trained on this private run's data without privacy."""
    return f"runs/{run_id}/compared"


def global_model(run_id: str, round_number: int) -> str:
    """Return the key of the global model *after* round `round_number`; 0 is the initial one."""
    return f"runs/{run_id}/globals/{round_number:05d}.safetensors"


def run_prefix(run_id: str) -> str:
    """Return the prefix of all objects of a run."""
    return f"runs/{run_id}/"


def globals_prefix(run_id: str) -> str:
    """Return the prefix of a run's global models, of all rounds."""
    return f"runs/{run_id}/globals/"


#: The keys of a round's updates and tallies, which have a `client`, and of its partial sums.
ROUND_CONTENT: Final = re.compile(
    r"runs/[^/]+/rounds/(?P<round>[0-9]{5})/"
    r"(?:(?:updates|tallies/(?P<work>[a-z]+))/(?P<client>[^/]+)\.(?:safetensors|json)|partials/[0-9]+\.[if]64)"
)
#: The keys that are removed when a run is deleted: all objects with weights, tallies or secrets, and its reports.
RUN_CONTENT: Final = re.compile(
    r"runs/[^/]+/(?:.+\.(?:safetensors|[if]64|bin|html)|rounds/[0-9]+/tallies/.+|noise/seed)"
)
#: The keys of the records that say whose updates a round has summed.
ROUND_OUTCOME: Final = re.compile(r"runs/[^/]+/rounds/(?P<round>[0-9]{5})/(?:sealed|closed)\.json")
#: The keys of what a round makes from its total: the global model, the strategy's state, and the counts of trees.
ROUND_MODEL: Final = re.compile(
    r"runs/[^/]+/(?:globals|rounds)/(?P<round>[0-9]{5})(?:\.safetensors|/state/[^/]+\.f64|/training_counts\.json)"
)
#: The key of a record from `deletion`. It has a `client` unless the whole round's updates have expired.
DELETION: Final = re.compile(
    r"runs/[^/]+/deletions/(?P<round>[0-9]{5})/(?:expired|(?:clients|(?P<part>updates|model))/(?P<client>[^/]+))\.json"
)


def deletions_prefix(run_id: str, round_number: int | None = None) -> str:
    """Return the prefix of the records of deleted updates, of one round or of all."""
    return f"runs/{run_id}/deletions/" + ("" if round_number is None else f"{round_number:05d}/")


def deletion(run_id: str, round_number: int, client: str | None, part: str | None = None) -> str:
    """Return the key of the record that a client's update was erased, or because of it this `part` of the round.

    Without `client`, the record says that all updates of the round have expired.
    """
    name = "expired" if client is None else f"{part or 'clients'}/{client}"
    return f"{deletions_prefix(run_id, round_number)}{name}.json"


def rounds_prefix(run_id: str) -> str:
    """Return the prefix of all rounds of a run."""
    return f"runs/{run_id}/rounds/"


def round_prefix(run_id: str, round_number: int) -> str:
    return f"runs/{run_id}/rounds/{round_number:05d}/"


# A round's selected clients, with its base model, number format and learning rates.
def cohort(run_id: str, round_number: int) -> str:
    return round_prefix(run_id, round_number) + "cohort.json"


def round_privacy(run_id: str, round_number: int) -> str:
    """Return the key of a private run's record with a round's privacy parameters and selected clients."""
    return round_prefix(run_id, round_number) + "privacy.json"


def noise_seed(run_id: str) -> str:
    """Return the key of the secret seed for a private run's noise and selection of clients.

    The bucket's policy lets only one role read it (`edgetrain.deployment.constructs.noise_role`).
    """
    return f"runs/{run_id}/noise/seed"


def batches(run_id: str, round_number: int) -> str:
    """Return the key of the list that divides a round's clients among the invocations of TrainClient."""
    return round_prefix(run_id, round_number) + "batches.json"


def update(run_id: str, round_number: int, client: str) -> str:
    return round_prefix(run_id, round_number) + f"updates/{client}.safetensors"


#: Files that are sent for predictions, and their answers.
PREDICTIONS_PREFIX: Final = "predictions/"


def prediction_file(sender: str, file: str) -> str:
    """Return the prefix of a file's pieces, records and answers."""
    return f"{PREDICTIONS_PREFIX}{sender}/{file}/"


#: Parts of updates that devices and sites have not finished uploading.
UPLOADS_PREFIX: Final = "uploads/"


def run_uploads(run_id: str) -> str:
    return f"{UPLOADS_PREFIX}{run_id}/"


def update_parts(run_id: str, round_number: int, client: str = "") -> str:
    """Return the prefix of the parts of a client's update, or of all in a round."""
    prefix = f"{UPLOADS_PREFIX}{run_id}/{round_number}/"
    return f"{prefix}{client}/" if client else prefix


def tally(run_id: str, round_number: int, work: str, client: str) -> str:
    """Return the key of a device's tally. `work` is "train" for a round's training, or "evaluate" for an evaluation."""
    return round_prefix(run_id, round_number) + f"tallies/{work}/{client}.json"


def sealed_round(run_id: str, round_number: int) -> str:
    """Return the key of the record that fixes which updates a round has accepted."""
    return round_prefix(run_id, round_number) + "sealed.json"


def partial_sum(run_id: str, round_number: int, tile: int) -> str:
    """Return the key of the exact sum that one invocation of AggregateTile has computed, as int64."""
    return round_prefix(run_id, round_number) + f"partials/{tile:04d}.i64"


def combined_range(run_id: str, round_number: int, tile: int) -> str:
    """Return the key of a robust rule's result, such as a median of the updates, for one range of the parameters."""
    return round_prefix(run_id, round_number) + f"partials/{tile:04d}.f64"


# What an invocation of AggregateTile reports to CloseRound, next to its sum.
def tile_result(run_id: str, round_number: int, tile: int) -> str:
    return round_prefix(run_id, round_number) + f"partials/{tile:04d}.json"


def mask_sum(run_id: str, round_number: int) -> str:
    """Return the key of the sum of the accepted clients' masks, which the mask keeper returns in secure aggregation."""
    return round_prefix(run_id, round_number) + "masks.bin"


def strategy_state(run_id: str, round_number: int, name: str) -> str:
    """Return the key of one array of the strategy's state *after* round `round_number`."""
    return round_prefix(run_id, round_number) + f"state/{name}.f64"


def counted_updates(run_id: str, round_number: int) -> str:
    """Return the key of each client's last counted update after a round. It exists if clients keep state."""
    return round_prefix(run_id, round_number) + "counted.json"


# The record with which CloseRound ends a round. It has the SHA-256 of the records before it.
def closed_round(run_id: str, round_number: int) -> str:
    return round_prefix(run_id, round_number) + "closed.json"


def reported_round(run_id: str, round_number: int) -> str:
    """Return the key of the metrics that sites or devices have reported for a round's model."""
    return evaluated_round(run_id, round_number).replace("/evaluated.json", "/reported.json")


#: The keys of `round_quality` and `round_reference`, which an erasure has to look through.
ROUND_RESULT: Final = re.compile(r"runs/[^/]+/rounds/[0-9]{5}/(?:quality|reference)\.json")


def replacement(key: str) -> str:
    """Return the key under which an erasure keeps a record's new content while it replaces the record.

    A write-once record has to be deleted before it is written again. The copy survives an interruption in between.
    """
    return f"{key}.next"


def round_quality(run_id: str, round_number: int) -> str:
    """Return the key of the detailed results of the model that a run has measured last."""
    return round_prefix(run_id, round_number) + "quality.json"


def training_counts(run_id: str, round_number: int) -> str:
    """Return the key of the histograms of the rows that a run's clients have trained on up to a round."""
    return round_prefix(run_id, round_number) + "training_counts.json"


def round_reference(run_id: str, round_number: int) -> str:
    """Return the key of the reference histograms of the model that a run publishes."""
    return round_prefix(run_id, round_number) + REFERENCE_FILE


# The results of EvaluateModel for a round's model.
def evaluated_round(run_id: str, round_number: int) -> str:
    return round_prefix(run_id, round_number) + "evaluated.json"


def round_statistics(run_id: str, round_number: int) -> str:
    """Return the key of the normalisation statistics that were computed on the test set for a round's model.

    They exist only if clients keep their own statistics.
    """
    return round_prefix(run_id, round_number) + "statistics.safetensors"


def run_report(run_id: str, execution: str) -> str:
    """Return the key of the report written at the end of one execution of a run.

    `execution` is the execution's id (`edgetrain.ids.run_id_from`).
    """
    return f"runs/{run_id}/reports/{execution}.html"


def interim_report(run_id: str, sha256: str) -> str:
    """Return the key of a report that was written on request, as for a running run. `sha256` is its checksum."""
    return f"runs/{run_id}/reports/interim/{sha256}.html"


def training_file(training_id: str, name: str) -> str:
    """Return the key of a central training's file. `name` is a file name below, or `DELETED_FILE`."""
    return f"trainings/{training_id}/{name}"


TRAININGS_PREFIX: Final = "trainings/"
# A central training writes these records when it starts, has scored its model, tries to promote it, and ends.
TRAINING_FILE: Final = "training.json"
SCORED_FILE: Final = "scored.json"
PROMOTION_FILE: Final = "promotion.json"
OUTCOME_FILE: Final = "outcome.json"
TRAINING_REPORT_FILE: Final = "report.html"
