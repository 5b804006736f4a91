"""Print as JSON where the examples of docs/own_trainer.md#examples end: in a simulation, on two sites,
and in a plain loop.

    python -m tests.helpers.walkthroughs.plain_examples TRAINER DATA ROUNDS [TRAINER DATA ROUNDS ...]

DATA has two clients. The plain loops take the examples' networks and readers, and nothing else of Edgetrain.
"""

import json
import runpy
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import numpy as np
import torch
from peft import PeftModel
from safetensors.torch import load_file
from sklearn.metrics import f1_score
from torch.utils.data import DataLoader
from transformers import AutoModelForCausalLM

import edgetrain
from edgetrain.cloud.accounts import start_account
from edgetrain.common.reporter import SILENT
from edgetrain.sdk.deployment import Deployment
from edgetrain.sdk.sites.owner import new_site, open_site
from tests.helpers.cloud.session import Cloud, deployed_cloud, say

EDGETRAIN = (sys.executable, "-m", "edgetrain")
ACCOUNT = "131334345757"
SEED = 1


def averaged(net, clients: list, rounds: int, step) -> None:
    """Train `net` by FedAvg. `step(data)` trains it on one client's data."""
    learned = [one for one in net.parameters() if one.requires_grad]
    for _ in range(rounds):
        start = torch.nn.utils.parameters_to_vector(learned).detach()
        mean = 0.0
        for data in clients:
            torch.nn.utils.vector_to_parameters(start.clone(), learned)
            step(data)
            mean += torch.nn.utils.parameters_to_vector(learned).detach().double() * len(data) / sum(map(len, clients))
        torch.nn.utils.vector_to_parameters(mean.float(), learned)


def splits_of(example: dict, data: Path) -> list[list]:
    return [[example["read"](client / split) for client in sorted(data.iterdir())] for split in ("train", "test")]


def lora_text(example: dict, data: Path, rounds: int, downloaded: Path) -> dict:
    clients, tests = splits_of(example, data)
    net = example["network"]()

    def step(passages: list) -> None:
        optimizer = torch.optim.AdamW([one for one in net.parameters() if one.requires_grad], lr=0.003)
        for ids in torch.stack(passages).split(5)[:10]:
            optimizer.zero_grad()
            net(ids, labels=ids).loss.backward()
            optimizer.step()

    @torch.no_grad()
    def loss_of(model) -> float:
        return float(np.mean([model(ids[None], labels=ids[None]).loss for own in tests for ids in own]))

    before = loss_of(net)
    averaged(net, clients, rounds, step)
    base = AutoModelForCausalLM.from_pretrained("distilbert/distilgpt2")
    loaded = PeftModel.from_pretrained(base, downloaded / "export")
    return {"before": {"loss": before}, "plain": {"loss": loss_of(net)}, "downloaded": {"loss": loss_of(loaded)}}


def unet(example: dict, data: Path, rounds: int, downloaded: Path) -> dict:
    clients, tests = splits_of(example, data)
    net = example["UNet"]()

    def step(images) -> None:
        optimizer = torch.optim.Adam(net.parameters(), lr=0.005)
        for x, masks in DataLoader(images, batch_size=8):
            optimizer.zero_grad()
            torch.nn.functional.cross_entropy(net(x), masks).backward()
            optimizer.step()

    @torch.no_grad()
    def measured() -> dict:
        x, masks = next(iter(DataLoader(torch.utils.data.ConcatDataset(tests), batch_size=10_000)))
        logits = net(x)
        loss = float(torch.nn.functional.cross_entropy(logits, masks))
        return {"loss": loss, "dice": f1_score(masks.ravel(), logits.argmax(1).ravel())}

    found = {"before": measured()}
    averaged(net, clients, rounds, step)
    found["plain"] = measured()
    net.load_state_dict(load_file(downloaded / "state_dict.safetensors"))
    return found | {"downloaded": measured()}


@contextmanager
def two_sites(cloud: Cloud, file: Path, data: Path, place: Path) -> Iterator[list[str]]:
    """Yield the names of a site with jobs, which has the first client's files, and of a server with the second's."""
    operator = Deployment(lambda: cloud.connection, SILENT)
    first, second = sorted(data.iterdir())
    name = file.stem.replace("_", "-")
    account = f"{ACCOUNT[:-2]}{len(name):02}"
    s3 = start_account(cloud.data_dir, account, region="us-east-1").client("s3")
    s3.create_bucket(Bucket=f"data-{name}")
    for path in filter(Path.is_file, first.rglob("*")):
        s3.upload_file(str(path), f"data-{name}", f"own/{path.relative_to(first)}")
    sites = {
        f"{name}-a": (account, f"s3://data-{name}/own/", 'instance_type = "ml.m5.large"\n'),
        f"{name}-b": (None, second, ""),
    }
    for site_name, (owner, where, settings) in sites.items():
        policy = place / site_name / "site.toml"
        invitation = {"task": file, "account": owner, "server": not owner}
        new_site(operator.sites.invite(site_name, **invitation), where, policy, epsilon=False, progress=False)
        policy.write_text(settings + policy.read_text().replace("# trainers", 'order = "seed"\ntrainers'))
        site = open_site(policy, data_dir=cloud.data_dir, progress=False)
        if owner:
            site.deploy()
        site.join()
    server = subprocess.Popen([*EDGETRAIN, "site", "serve"], cwd=place / f"{name}-b", stdout=sys.stderr)
    try:
        yield list(sites)
    finally:
        server.kill()
        server.wait()


def compared(cloud: Cloud, file: Path, data: Path, rounds: int, place: Path) -> dict:
    options = {"rounds": rounds, "secure_aggregation": True, "client": {"shuffle": False}, "initial_seed": SEED}
    example = runpy.run_path(str(file))
    results = {"simulation": edgetrain.simulate(file, data=data, processes=1, **options)}
    with two_sites(cloud, file, data, place) as sites:
        results["sites"] = Deployment(lambda: cloud.connection, SILENT).federate(file, sites=sites, **options).wait()
    download = ("models", "download", file, "--out", place / file.stem, "--data-dir", cloud.data_dir)
    subprocess.run([*EDGETRAIN, *download], check=True, stdout=sys.stderr)
    torch.manual_seed(SEED)
    found = {"lora_text": lora_text, "unet": unet}[file.stem](example, data, rounds, place / file.stem)
    return found | {way: {name: result.history[name][-1] for name in found["plain"]} for way, result in results.items()}


def main(words: list[str]) -> None:
    found = {}
    with tempfile.TemporaryDirectory() as folder, deployed_cloud(Path(folder, "cloud")) as cloud:
        for file, data, rounds in zip(words[::3], words[1::3], words[2::3], strict=True):
            found[file] = compared(cloud, Path(file).absolute(), Path(data).absolute(), int(rounds), Path(folder))
            say(json.dumps(found[file]))
    sys.stdout.write(json.dumps(list(found.values()), indent=1))


if __name__ == "__main__":
    main(sys.argv[1:])
