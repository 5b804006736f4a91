"""A verdict has scikit-learn's figures for the same answers: in a simulation, in the cloud, on files,
and at two sites.
"""

import html
import re
import shlex
from contextlib import chdir
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from PIL import Image
from safetensors.numpy import load_file
from sklearn import metrics as sk
from sklearn.datasets import load_diabetes, load_digits, make_classification

import edgetrain
from tests.helpers.cloud.shell import Shell
from tests.helpers.sites.serving import join_sites, while_serving

TRAINER = """import numpy as np
from tests.helpers.fakes.trainers import write_graph
example_shape, labels, metrics = (64,), [str(digit) for digit in range(10)], ["accuracy", "balanced_accuracy"]
def initial_weights():
    return {"kernel": np.zeros((64, 10), "f4")}
def train(weights, x, y, batches):
    for rows in batches:
        shares = np.exp(predict(weights, x[rows]))
        weights["kernel"] -= 0.3 * x[rows].T @ (shares / shares.sum(1, keepdims=True) - np.eye(10)[y[rows]]) / len(rows)
    return weights
def predict(weights, x):
    return x @ weights["kernel"]
def export(weights, folder):
    write_graph(folder, ["batch", 64], [("MatMul", weights["kernel"])])
"""


def write_data(task: str) -> edgetrain.DataOptions:
    """Write two clients' examples into the folder `data`, and return the options that read them."""
    Path("data").mkdir()
    digits = load_digits()
    for number, site in enumerate(f"{task}-{side}" for side in ("north", "south")):
        if task == "faults":
            x, y = make_classification(1600, 6, weights=[0.96], random_state=0)
            pd.DataFrame(x).add_prefix("x").assign(label=np.where(y, "fault", "fine"))[number::2].to_csv(
                f"data/{site}.csv", index=False
            )
        elif task == "progress":
            table = load_diabetes(as_frame=True).frame.rename(columns={"target": "label"})
            table[number::2].to_csv(f"data/{site}.csv", index=False)
        elif task == "linear":
            np.savez(f"data/{site}.npz", x=np.float32(digits.data[number:600:2] / 16), y=digits.target[number:600:2])
        else:
            for row in range(number, 600, 2):
                (folder := Path("data", site, str(digits.target[row] % 3))).mkdir(parents=True, exist_ok=True)
                Image.fromarray(np.uint8(15 * digits.images[row])).save(folder / f"{row}.png")
    return edgetrain.DataOptions(**{{"linear": "npz", "shapes": "images"}.get(task, "csv"): "data"}, test_share=0.2)


def check(verdict, answers: edgetrain.Predictions, y: np.ndarray) -> None:
    found = verdict.assessment
    assert found.examples == len(y)
    if answers.classes is None:
        assert found.scores["r2_score"] == pytest.approx(sk.r2_score(y, answers.values), abs=1e-4)
        rmse = "root_mean_squared_error"
        assert found.scores[rmse] == pytest.approx(sk.root_mean_squared_error(y, answers.values), rel=1e-4)
        assert found.baseline[rmse] == pytest.approx(np.std(y), rel=1e-4)
        return
    truth = np.array(answers.labels)[y]
    chosen = np.array(answers.classes)
    theirs = {
        "accuracy": sk.accuracy_score(truth, chosen),
        "balanced_accuracy": sk.balanced_accuracy_score(truth, chosen),
    }
    assert found.scores == pytest.approx(theirs)
    assert found.baseline["accuracy"] == pytest.approx(np.bincount(y).max() / len(y))
    recalls = sk.recall_score(truth, chosen, labels=[*found.classes], average=None)
    assert [one.recall for one in found.classes.values()] == pytest.approx(recalls)
    if found.tested_by != "sites":
        matrix = [[found.confusion[name].get(other, 0) for other in answers.labels] for name in answers.labels]
        assert matrix == sk.confusion_matrix(truth, chosen, labels=answers.labels).tolist()


@pytest.fixture(scope="module")
def cloud_dir(cloud):
    return cloud.data_dir


@pytest.mark.parametrize("task", ["faults", "progress", "shapes", "linear"])
def test_the_figures_are_the_same_by_every_entrance(cloud_dir: Path, tmp_path: Path, task: str):
    with chdir(tmp_path):
        data = write_data(task)
        file = f"{task}.py"
        operator = edgetrain.connect(data_dir=cloud_dir, progress=False)
        if task == "linear":
            Path(file).write_text(TRAINER)
        operator.import_data(task, data=data, model="network" if data.csv else None)
        if task == "shapes":  # sites count classes only for a metric that needs that
            Path(file).write_text(Path(file).read_text() + '\nmetrics = ("accuracy", "balanced_accuracy")\n')
            operator.import_data(file, data=data)
        simulated = edgetrain.simulate(file, data=data, rounds=2, folder="run", processes=1, progress=False)
        (test_set,) = Path("run").glob("data/**/test.safetensors")
        x, y = (load_file(test_set)[name] for name in ("x", "y"))
        answers = simulated.predict(x)
        check(simulated.verdict, answers, y)
        np.savez("test.npz", x=x, y=y)
        check(edgetrain.evaluate("run", "test.npz").verdict, answers, y)

        is_trainer = task == "linear"  # which functions do not run
        trainers = [Shell(cloud_dir, tmp_path).run("tasks", "hash", file).stdout.split()[0]] if is_trainer else []
        sites = join_sites(operator, cloud_dir, task, trainers)
        names = [site.policy.name for site in sites]
        for site in sites:
            site.approve(operator.sites.program(file))
        run = operator.federate(file, rounds=2, sites=names if is_trainer else None)
        trained = while_serving(sites, run.wait)
        answers = trained.predict(x)
        check(trained.verdict, answers, y)
        check(operator.evaluate(file, data="test.npz").verdict, answers, y)
        if not is_trainer:
            check(operator.evaluate(task).verdict, answers, y)
        at_sites = while_serving(sites, lambda: operator.evaluate(task, sites=names, secure_aggregation=True))
        assert at_sites.measured_by == tuple(names)
        check(at_sites.verdict, answers, y)


@pytest.mark.parametrize(
    "options",
    [
        (
            "--csv one.csv --clients 3 --alpha 0.5 --label-column kind --ignore-column x0 --missing=-999 "
            "--test-share 0.25 --seed 4 --model network"
        ),
        "--images classes --clients 2",
    ],
)
def test_the_commands_of_a_report_give_the_same_data_and_the_same_model(cloud_dir: Path, tmp_path: Path, options: str):
    with chdir(tmp_path):
        write_data("shapes")
        Path("data", "shapes-north").rename("classes")
        x, y = make_classification(300, 5, random_state=0)
        pd.DataFrame(x).add_prefix("x").assign(kind=y, label=1).to_csv("one.csv", index=False)
        shell = Shell(cloud_dir, tmp_path)
        source, path, *_ = options.split()
        operator = edgetrain.connect(data_dir=cloud_dir, progress=False)
        task = f"own-{source[2:]}"
        shell.run("data", "import", "--task", task, *options.split())
        first = operator.federate(task, rounds=1, seed=2, run_id=task, learning_rate=0.01).wait()
        shell.run("report", task, "--out", "report.html")
        printed = re.findall(r"<code>edgetrain ((?:data import|federate) [^<]*)<", Path("report.html").read_text())
        shell.run("data", "import", "--task", task, source, path, "--clients", "4", *options.split()[6:10])
        for command in map(html.unescape, printed):
            words = shlex.split(command.replace(f"--run-id {task}", f"--run-id {task}-again"))
            shell.run(*(path if word in ("DIR", "FILE") else word for word in words))
        again = operator.run(f"{task}-again").read()
        assert (again.dataset_id, again.model.sha256) == (first.run.dataset_id, first.run.model.sha256)
