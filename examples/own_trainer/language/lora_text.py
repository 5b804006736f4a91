"""LoRA on distilgpt2, from folders of .txt files (docs/own_trainer.md#examples):
edgetrain simulate --task lora_text.py --data speakers
"""

from pathlib import Path

import torch
from peft import LoraConfig, get_peft_model, get_peft_model_state_dict, set_peft_model_state_dict
from transformers import AutoModelForCausalLM, AutoTokenizer, logging

from edgetrain import ClientSettings

client = ClientSettings(batch_size=5, steps=10)
files = ["base"]  # written by prepare.py
BASE, TOKENS = Path(__file__).parent / "base", 64
logging.disable_progress_bar()


def network(weights=None):
    config = LoraConfig(r=4, lora_alpha=16, target_modules=["c_attn"], fan_in_fan_out=True, task_type="CAUSAL_LM")
    net = get_peft_model(AutoModelForCausalLM.from_pretrained(BASE), config)
    if weights is not None:
        set_peft_model_state_dict(net, {name: torch.as_tensor(array) for name, array in weights.items()})
    return net.eval()  # without dropout


def read(folder):
    """Return the folder's text in passages of equal length."""
    text = "\n".join(file.read_text(encoding="utf-8-sig") for file in sorted(folder.rglob("[!.]*.txt")))
    ids = torch.tensor(AutoTokenizer.from_pretrained(BASE)(text, verbose=False).input_ids)
    return [passage for passage in ids.split(TOKENS) if len(passage) == TOKENS]


def initial_weights():
    return get_peft_model_state_dict(network())  # only the adapter travels


def train(weights, passages, batches, learning_rate=0.003):
    net = network(weights)
    optimizer = torch.optim.AdamW([one for one in net.parameters() if one.requires_grad], lr=learning_rate)
    for rows in batches:
        ids = torch.stack([passages[row] for row in rows])
        optimizer.zero_grad()
        net(ids, labels=ids).loss.backward()
        optimizer.step()
    return get_peft_model_state_dict(net)


@torch.no_grad()
def evaluate(weights, passages):
    net = network(weights)
    return {"loss": sum(net(ids[None], labels=ids[None]).loss for ids in passages) / len(passages)}


def export(weights, folder):
    """Write an adapter for `PeftModel.from_pretrained`."""
    net = network(weights)
    net.peft_config["default"].base_model_name_or_path = "distilbert/distilgpt2"
    net.save_pretrained(folder, save_embedding_layers=False)
