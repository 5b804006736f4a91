"""Write scikit-learn's breast cancer data as the tables of two wards: python prepare.py."""

from pathlib import Path

from sklearn.datasets import load_breast_cancer

data = load_breast_cancer()
rows = [[*values, data.target_names[label]] for values, label in zip(data.data, data.target, strict=True)]
Path("wards").mkdir(exist_ok=True)
for name, own in {"north": rows[:300], "south": rows[300:]}.items():
    table = "\n".join(",".join(map(str, row)) for row in [[*data.feature_names, "diagnosis"], *own])
    Path("wards", f"{name}.csv").write_text(table)
