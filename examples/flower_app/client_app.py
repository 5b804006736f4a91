"""A ClientApp of Flower that knows nothing of Edgetrain: softmax regression on scikit-learn's digits."""

import numpy as np
from flwr.app import ArrayRecord, Message, MetricRecord, RecordDict
from flwr.clientapp import ClientApp
from sklearn.datasets import load_digits

app = ClientApp()


def load_data(context):
    """Return this node's share of the digits: a pair to train on, and one to test on."""
    x, y = load_digits(return_X_y=True)
    own = slice(context.node_config["partition-id"], None, context.node_config["num-partitions"])
    x, y = x[own] / 16, y[own]
    held = np.arange(len(x)) % 5 == 0
    return (x[~held], y[~held]), (x[held], y[held])


def probabilities(x, kernel, bias):
    exponentials = np.exp(x @ kernel + bias)
    return exponentials / exponentials.sum(1, keepdims=True)


@app.train()
def train(message, context):
    (x, y), _ = load_data(context)
    kernel, bias = message.content["arrays"].to_numpy_ndarrays()
    for _ in range(context.run_config["local-epochs"]):
        step = message.content["config"]["lr"] * (probabilities(x, kernel, bias) - np.eye(10)[y]) / len(x)
        kernel, bias = kernel - x.T @ step, bias - step.sum(0)
    content = {"arrays": ArrayRecord([kernel, bias]), "metrics": MetricRecord({"num-examples": len(x)})}
    return Message(RecordDict(content), reply_to=message)


@app.evaluate()
def evaluate(message, context):
    _, (x, y) = load_data(context)
    answers = probabilities(x, *message.content["arrays"].to_numpy_ndarrays())
    loss, accuracy = -np.log(answers[np.arange(len(y)), y]).mean(), (answers.argmax(1) == y).mean()
    metrics = MetricRecord({"eval_loss": float(loss), "eval_acc": float(accuracy), "num-examples": len(x)})
    return Message(RecordDict({"metrics": metrics}), reply_to=message)
