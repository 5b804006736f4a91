"""LoRA on all-MiniLM-L6-v2, from a CSV file of sentences and their classes (docs/own_trainer.md#text-as-input):
edgetrain simulate --task lora_classifier.py --csv questions.csv --clients 3 --rounds 3 --save model
"""

import torch
from peft import LoraConfig, get_peft_model, get_peft_model_state_dict, set_peft_model_state_dict
from transformers import AutoModelForSequenceClassification, logging

from edgetrain import ClientSettings

client = ClientSettings(epochs=3, batch_size=8)
BASE = "sentence-transformers/all-MiniLM-L6-v2"
text_input = {"tokenizer": BASE, "length": 64, "column": "text"}
label_column = "category"
labels = ["card_arrival", "exchange_rate", "lost_or_stolen_card", "pin_blocked"]
logging.set_verbosity_error()
logging.disable_progress_bar()


def network(weights=None):
    base = AutoModelForSequenceClassification.from_pretrained(BASE, num_labels=len(labels))
    net = get_peft_model(base, LoraConfig(r=8, lora_alpha=16, target_modules=["query", "value"], task_type="SEQ_CLS"))
    if weights is not None:
        set_peft_model_state_dict(net, {name: torch.as_tensor(array) for name, array in weights.items()})
    return net.eval()  # without dropout


def initial_weights():
    return get_peft_model_state_dict(network(), save_embedding_layers=False)  # only the adapter and the last layer


def train(weights, x, y, batches, learning_rate=0.003):
    net = network(weights)
    optimizer = torch.optim.AdamW([one for one in net.parameters() if one.requires_grad], lr=learning_rate)
    for rows in batches:
        optimizer.zero_grad()
        net(**x[rows].convert(torch.as_tensor), labels=torch.as_tensor(y[rows])).loss.backward()
        optimizer.step()
    return get_peft_model_state_dict(net, save_embedding_layers=False)


@torch.no_grad()
def predict(weights, x):
    net = network(weights)
    return torch.cat([net(**x[at : at + 64].convert(torch.as_tensor)).logits for at in range(0, len(x), 64)])


def export(weights, folder):
    """Write the model that `edgetrain predict` and the endpoint run, for a text of any length."""
    example = {name: torch.ones(1, 8, dtype=torch.int64) for name in ("input_ids", "attention_mask")}
    axes = {name: {1: torch.export.Dim.DYNAMIC} for name in example}
    net, file = network(weights).merge_and_unload(), folder / "model.onnx"
    torch.onnx.export(net, (), file, kwargs=example, dynamic_shapes=axes, output_names=["logits"], verbose=False)
