"""Plant faults in some clients of an imported table, and count which of them are noted."""

from collections import Counter, defaultdict
from dataclasses import replace

import numpy as np

from edgetrain.datasets.sources import ClientPart
from edgetrain.datasets.tables.differences import Differences
from edgetrain.tables import Category, Columns, Number

SIZES = (2, 3, 5, "all")
NUMBER_FAULTS = {
    "psi": lambda x: x * 14.5,
    "Fahrenheit": lambda x: x * 1.8 + 32,
    "thousands": lambda x: x / 1000,
    "percent": lambda x: x * 100,
    "pounds": lambda x: x * 2.205,
    "always 0": lambda x: x * 0,
    "often 0": lambda x: np.where(np.arange(len(x))[:, None] % 3, x, 0),
    "often -999": lambda x: np.where(np.arange(len(x))[:, None] % 3, x, -999),
}
FAULTS = (*NUMBER_FAULTS, "other words", "one other word", "other codes")


class ImportedTable:
    """The clients with at least 10 rows, each with its inputs by column."""

    def __init__(self, task, columns, learned, parts):
        self.task = task
        self.learned = learned
        by_client = defaultdict(list)
        for part in parts:
            by_client[part.client].append(part)
        self.y = {name: np.concatenate([part.y for part in own]) for name, own in by_client.items()}
        x = {name: np.vstack([part.x[:] for part in own]) for name, own in by_client.items() if len(self.y[name]) >= 10}
        self.clients = [*x]
        self.inputs = []
        self.measures = []
        self.categories = []
        begin = 0
        for at, column in enumerate(columns.columns):
            blocks = {name: own[:, begin : begin + len(column.scales)] for name, own in x.items()}
            self.inputs.append((replace(column, gaps=False), blocks))
            begin += len(column.scales) + column.gaps
            if isinstance(column, Category):
                self.categories.append(at)
            elif isinstance(column, Number) and len(np.unique(np.vstack([*blocks.values()]))) > 20:
                self.measures.append(at)

    def list_notes(self, clients, inputs):
        differences = Differences(self.task, Columns(*(one for one, _ in inputs)), self.learned, are_owners=True)
        parts = (ClientPart(name, False, np.hstack([x[name] for _, x in inputs]), self.y[name]) for name in clients)
        list(differences.watch(parts))
        return [note for note in differences.sentences() if "typos" not in note]


def plant(fault, column, blocks, faulty):
    """Return a column with the name PLANTED, and each client's inputs."""
    if fault in NUMBER_FAULTS:
        changed = {}
        for name, x in blocks.items():
            own = 20 + 5 * (x - column.mean) / column.deviation if fault == "Fahrenheit" else x
            own = NUMBER_FAULTS[fault](own) if name in faulty else own
            changed[name] = np.where(x == np.float32(column.mean), x, own)  # gaps stay
        return replace(column, name="PLANTED"), changed
    if fault == "other codes":
        return Number("PLANTED"), {
            name: (x.argmax(1)[:, None] + (name in faulty)).astype("f") for name, x in blocks.items()
        }
    totals = sum(blocks[name].sum(0) for name in faulty)
    moved = (np.arange(len(totals)) == totals.argmax()) | (fault == "other words")
    moves = {name: x * moved * (name in faulty) for name, x in blocks.items()}
    words = [*column.values, *(f"le {word}" for word in column.values)]
    return Category("PLANTED", words), {name: np.hstack([x - moves[name], moves[name]]) for name, x in blocks.items()}


def measure(tables, draws):
    """Return the trials and the notes by fault and number of clients. Without a fault, all notes count."""
    rng = np.random.default_rng(0)
    trials = Counter()
    notes = Counter()
    for table in tables:
        for size in SIZES:
            for fault in (None, None, None, *FAULTS) * draws:
                clients = rng.permutation(table.clients).tolist()[: None if size == "all" else size]
                inputs = [*table.inputs]
                places = table.measures if fault in NUMBER_FAULTS else table.categories
                if fault and not places:
                    continue
                if fault:
                    faulty = clients[: rng.integers(1, min(3, len(clients) // 2) + 1)]
                    inputs.insert(0, plant(fault, *inputs.pop(rng.choice(places)), faulty))
                found = table.list_notes(clients, inputs)
                if fault:  # a note that the column gets anyway has not found the fault, unless it names a faulty client
                    found = [one for one in found if "PLANTED" in one and any(name in one for name in faulty)]
                trials[fault, size] += 1
                notes[fault, size] += len(found)
    return trials, notes
