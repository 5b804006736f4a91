"""Run by `test_pytorch_tools.py` with PyTorch, Lightning and `transformers`. It prints what it finds as JSON.

Each trainer is the example for PyTorch with another `train`: five steps of plain SGD on all examples.
So all must give the same model.
"""

import json
import tempfile
from pathlib import Path

import numpy as np

import edgetrain

EXAMPLE = Path(__file__).parents[2] / "examples/own_trainer/torch_digits.py"
PLAIN = """
del uses_sgd, export

def take_steps(net, x, y):
    optimizer = torch.optim.SGD(net.parameters(), lr=0.1)
    for _ in range(5):
        optimizer.zero_grad()
        nn.functional.cross_entropy(net(torch.as_tensor(x)), torch.as_tensor(y)).backward()
        optimizer.step()

def train(weights, x, y):
    take_steps(net := network(weights), x[:64], y[:64])
    return net
"""
DISTRIBUTED = """
import tempfile
import torch.distributed as dist
import torch.multiprocessing as mp

def run_rank(rank, folder, weights, x, y):
    dist.init_process_group("gloo", init_method=f"file://{folder}/group", rank=rank, world_size=2)
    net = nn.parallel.DistributedDataParallel(network(weights))
    take_steps(net, x[rank:64:2], y[rank:64:2])
    if rank == 0:
        torch.save(net.module.state_dict(), f"{folder}/trained.pt")
    dist.destroy_process_group()

def train(weights, x, y):
    with tempfile.TemporaryDirectory() as folder:
        mp.spawn(run_rank, (folder, weights, x, y), nprocs=2)
        return torch.load(f"{folder}/trained.pt")
"""
LIGHTNING = """
import lightning
from torch.utils.data import DataLoader, TensorDataset

class Classifier(lightning.LightningModule):
    def __init__(self, net):
        super().__init__()
        self.net = net

    def training_step(self, batch, batch_idx):
        loss = nn.functional.cross_entropy(self.net(batch[0]), batch[1])
        self.log("train_loss", loss)
        return loss

    def configure_optimizers(self):
        return torch.optim.SGD(self.parameters(), lr=0.1)

def train(weights, x, y):
    loader = DataLoader(TensorDataset(torch.as_tensor(x[:64]), torch.as_tensor(y[:64])), batch_size=64)
    lightning.Trainer(max_epochs=5).fit(model := Classifier(network(weights)), loader)
    return model.net
"""
TRANSFORMERS = """
from transformers import Trainer, TrainingArguments

class Classifier(nn.Module):
    def __init__(self, net):
        super().__init__()
        self.net = net

    def forward(self, pixels, labels):
        return {"loss": nn.functional.cross_entropy(self.net(pixels), labels)}

def train(weights, x, y):
    arguments = TrainingArguments(
        output_dir="trained", num_train_epochs=5, per_device_train_batch_size=64, learning_rate=0.1, optim="sgd",
        lr_scheduler_type="constant", max_grad_norm=0,
    )
    examples = [{"pixels": pixels, "labels": label} for pixels, label in zip(x[:64], y[:64])]
    Trainer(model=(model := Classifier(network(weights))), args=arguments, train_dataset=examples).train()
    return model.net
"""

if __name__ == "__main__":
    models = {}
    with tempfile.TemporaryDirectory() as folder:
        for name, code in {"plain": "", "distributed": DISTRIBUTED, "lit": LIGHTNING, "hub": TRANSFORMERS}.items():
            (file := Path(folder, f"{name}_digits.py")).write_text(EXAMPLE.read_text() + PLAIN + code)
            result = edgetrain.simulate(file, clients=2, rounds=2, processes=1, progress=False)
            models[name] = np.concatenate([tensor.ravel() for _, tensor in sorted(result.weights.items())])
    Path("found.json").write_text(
        json.dumps({name: float(abs(one - models["plain"]).max()) for name, one in models.items()})
    )
