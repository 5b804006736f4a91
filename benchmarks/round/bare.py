"""The reference work written by hand: FedAvg in two TensorFlow processes without any framework,
the practical lower bound of a round.

    python -m benchmarks.round.bare W1.npz ROUNDS       (in the environment of the peer `tensorflow`)

Each process keeps one traced step. The models are passed in shared memory,
and each process adds up the results of its own clients. Prints one JSON line like `benchmarks.round`.
"""

import functools
import multiprocessing
import os
import sys
import time
from multiprocessing.connection import Connection
from multiprocessing.sharedctypes import RawArray
from pathlib import Path
from typing import Any

os.environ.setdefault("TF_CPP_MIN_LOG_LEVEL", "3")
BEGAN = time.perf_counter()
import numpy as np  # noqa: E402
import numpy.typing as npt  # noqa: E402
import tensorflow as tf  # noqa: E402

from benchmarks.networks import resnet8  # noqa: E402
from benchmarks.round.reference_work import BATCH, LEARNING_RATE, RESNET8, SHAPES, Work, weights_of  # noqa: E402
from benchmarks.round.reports import print_report  # noqa: E402
from edgetrain.common.array_types import Float32  # noqa: E402

IMPORT_SECONDS = time.perf_counter() - BEGAN


class Trainer:
    """The work's network, with an SGD step that is traced once."""

    def __init__(self, work: Work) -> None:
        tf.config.threading.set_intra_op_parallelism_threads(1)
        tf.config.threading.set_inter_op_parallelism_threads(1)
        if work.network == RESNET8:
            model = resnet8.model()
            self._variables = [weight.value for weight in model.weights]
            self._learned = [weight.value for weight in model.trainable_weights]
            self._logits = model
        else:
            self._variables = self._learned = [tf.Variable(tf.zeros(shape)) for shape in SHAPES]
            self._logits = self._cnn
        images = tf.TensorSpec([None, *work.x.shape[1:]], tf.float32)
        self._step = tf.function(self._descend, input_signature=[images, tf.TensorSpec([None], tf.int32)])
        self._infer = tf.function(lambda x: self._logits(x, training=False), input_signature=[images])

    def train(self, weights: list[Float32], x: Float32, y: npt.NDArray[np.int32]) -> list[Float32]:
        """Train a client for one epoch in the order of its examples; return the new weights."""
        self._set(weights)
        for begin in range(0, len(y), BATCH):
            self._step(x[begin : begin + BATCH], y[begin : begin + BATCH])
        return [variable.numpy() for variable in self._variables]

    def test(self, weights: list[Float32], work: Work) -> dict[str, float]:
        """Return accuracy and mean cross-entropy on the test set."""
        self._set(weights)
        logits = self._infer(work.x_test)
        losses = tf.nn.sparse_softmax_cross_entropy_with_logits(work.y_test, logits)
        right = np.argmax(logits.numpy(), 1) == work.y_test
        return {"accuracy": float(right.mean()), "loss": float(losses.numpy().mean())}

    def _set(self, weights: list[Float32]) -> None:
        for variable, value in zip(self._variables, weights, strict=True):
            variable.assign(value)

    def _cnn(self, x: Any, *, training: bool) -> Any:  # noqa: ARG002 (called like a Keras model)
        kernel_1, bias_1, kernel_2, bias_2, dense_1, bias_3, dense_2, bias_4 = self._variables
        for kernel, bias in ((kernel_1, bias_1), (kernel_2, bias_2)):
            x = tf.nn.max_pool2d(tf.nn.relu(tf.nn.bias_add(tf.nn.conv2d(x, kernel, 1, "SAME"), bias)), 2, 2, "VALID")
        x = tf.reshape(x, [-1, SHAPES[4][0]])
        return tf.nn.relu(x @ dense_1 + bias_3) @ dense_2 + bias_4

    def _descend(self, x: Any, y: Any) -> None:
        with tf.GradientTape() as tape:
            losses = tf.nn.sparse_softmax_cross_entropy_with_logits(y, self._logits(x, training=True))
            loss = tf.reduce_mean(losses)
        for variable, gradient in zip(self._learned, tape.gradient(loss, self._learned), strict=True):
            variable.assign_sub(LEARNING_RATE * gradient)


@functools.cache
def kept(file: str) -> tuple[Trainer, Work]:
    """Return the process's trainer and data, created once."""
    work = Work.read(Path(file))
    return Trainer(work), work


def tensors(memory: Any, work: Work) -> list[Float32]:
    """Return views of a flat model, tensor by tensor."""
    flat = np.frombuffer(memory, np.float32)
    views = []
    at = 0
    for weight in work.weights:
        views.append(flat[at : at + weight.size].reshape(weight.shape))
        at += weight.size
    return views


def add_up(trainer: Trainer, work: Work, clients: list[int], model: list[Float32], total: list[Float32]) -> None:
    """Write the sum of these clients' new weights, multiplied by their numbers of examples, into `total`."""
    for part in total:
        part.fill(0)
    for client in clients:
        x, y = work.client(client)
        for part, new in zip(total, trainer.train(model, x, y), strict=True):
            part += np.float32(len(y)) * new


def helper(file: str, pipe: Connection, model: Any, total: Any) -> None:
    """Run the second process: train its part of each round, until it gets the signal to stop."""
    trainer, work = kept(file)
    pipe.send(True)
    while (clients := pipe.recv()) is not None:
        add_up(trainer, work, clients, tensors(model, work), tensors(total, work))
        pipe.send(True)


def halves(work: Work, cohort: list[int]) -> tuple[list[int], list[int]]:
    """Divide the cohort between two processes: assign the largest clients first,
    each to the process with fewer examples.
    """
    sizes = np.diff(work.starts)
    lists: tuple[list[int], list[int]] = ([], [])
    for client in sorted(cohort, key=lambda client: -sizes[client]):
        min(lists, key=lambda clients: sum(sizes[client] for client in clients)).append(client)
    return lists


def main(file: str, rounds: int) -> None:
    """Run the rounds and print the results."""
    context = multiprocessing.get_context("spawn")
    parameters = sum(weight.size for weight in weights_of(Path(file)))
    model, mine, theirs = (RawArray("f", parameters) for _ in range(3))
    pipe, end = context.Pipe()
    second = context.Process(target=helper, args=(file, end, model, theirs), daemon=True)
    second.start()
    trainer, work = kept(file)
    shared = tensors(model, work)
    for view, initial in zip(shared, work.weights, strict=True):
        view[...] = initial
    pipe.recv()
    seconds = []
    metrics = []
    for cohort in work.cohorts[:rounds].tolist():
        began = time.perf_counter()
        here, there = halves(work, cohort)
        pipe.send(there)
        add_up(trainer, work, here, shared, tensors(mine, work))
        pipe.recv()
        examples = sum(int(work.starts[client + 1] - work.starts[client]) for client in cohort)
        for view, first, other in zip(shared, tensors(mine, work), tensors(theirs, work), strict=True):
            np.add(first, other, out=view)
            view /= np.float32(examples)
        seconds.append(time.perf_counter() - began)
        metrics.append(trainer.test(shared, work))
    pipe.send(None)
    second.join()
    print_report("bare", seconds, metrics, IMPORT_SECONDS, {"tensorflow": tf.__version__})


if __name__ == "__main__":
    main(sys.argv[1], int(sys.argv[2]))
