"""Warn when a client's training step differs from Keras's because of batch normalisation.

A compiled training program takes a fixed number of examples at once, `program_batch`, so a larger batch goes through it
in parts. Batch normalisation then computes its statistics from each part, while Keras would use the whole batch.
"""

from edgetrain.contracts import ClientSettings, TaskSpec


def normalises_batches(spec: TaskSpec) -> bool:
    """Return whether a Keras model has layers that learn statistics from a batch."""
    return spec.trainer is None and spec.learner is None and bool(spec.statistics)


def describe_batch_parts(spec: TaskSpec, client: ClientSettings) -> list[str]:
    """Return a note with the remedy, if such a model gets batches that are larger than its program's."""
    if not normalises_batches(spec) or (not client.full_batch and client.batch_size <= spec.program_batch):
        return []
    batch = "a client's examples" if client.full_batch else f"a batch of {client.batch_size:,}"
    size = "N" if client.full_batch else client.batch_size
    meaning = ", where N is the most examples of a client" if client.full_batch else ""
    return [
        f"Batch normalisation sees {batch} in parts of {spec.program_batch}, so a step differs from Keras's. "
        f"For the same step, set program_batch = {size} in the task's file, "
        f"or pass program_batch={size} with a Keras model{meaning}."
    ]
