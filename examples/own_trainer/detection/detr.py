"""A detector of your own: the last layers of DETR learn from cached features (docs/own_trainer.md#detectors).

    pip install torch transformers timm scipy onnxscript
    edgetrain simulate --task detr.py --yolo aquarium --clients 4

Set `labels` to the classes of your data. The model is `facebook/detr-resnet-50` (Apache 2.0).
"""

import hashlib
from functools import cache
from pathlib import Path

import torch
from safetensors.torch import load_file, save_file
from transformers import DetrForObjectDetection, logging

from edgetrain.contracts import ClientSettings, RunDefaults

kind = "detection"
labels = ["fish", "jellyfish", "penguin", "puffin", "shark", "starfish", "stingray"]
example_shape = (512, 512, 3)
image_input = {"mean": [0.485, 0.456, 0.406], "std": [0.229, 0.224, 0.225]}
client = ClientSettings(epochs=2, batch_size=4)
run_defaults = RunDefaults(rounds=10, momentum=0.5)

FIRST = 4  # of the decoder's six layers, the first that learns
LEARNED = ("class_labels_classifier.", "bbox_predictor.", *(f"model.decoder.layers.{at}." for at in range(FIRST, 6)))
FEATURES = Path.home() / ".cache" / "detr-features"  # on each client's own disk: 0.7 MB for an image


@cache
def pretrained():
    logging.set_verbosity_error()
    logging.disable_progress_bar()
    return DetrForObjectDetection.from_pretrained("facebook/detr-resnet-50")


def network(weights=None):
    net = pretrained()
    coco = net.class_labels_classifier
    net.config.num_labels, net.class_labels_classifier = len(labels), torch.nn.Linear(coco.in_features, len(labels) + 1)
    with torch.no_grad():  # "no object" keeps what it has learned
        net.class_labels_classifier.weight[-1], net.class_labels_classifier.bias[-1] = coco.weight[-1], coco.bias[-1]
    for name, parameter in net.named_parameters():
        parameter.requires_grad = name.startswith(LEARNED)
    net.load_state_dict({name: torch.as_tensor(array) for name, array in (weights or {}).items()}, strict=False)
    return net.eval()


def learned(net):
    return {name: parameter for name, parameter in net.named_parameters() if parameter.requires_grad}


def initial_weights():
    return learned(network())


@torch.no_grad()
def features_of(net, image):
    """Return what the first layer that learns gets for an image."""
    file = FEATURES / f"{FIRST}-{hashlib.sha256(image.tobytes()).hexdigest()}.safetensors"
    if not file.exists():
        given = []
        with net.model.decoder.layers[FIRST].register_forward_pre_hook(lambda _, inputs: given.extend(inputs)):
            pixels = (torch.as_tensor(image) / 255 - torch.tensor(image_input["mean"])) / torch.tensor(
                image_input["std"]
            )
            net(pixels.permute(2, 0, 1)[None])
        hidden, _, places, queries, memory = given
        tensors = {"hidden": hidden, "places": places, "queries": queries, "memory": memory}
        FEATURES.mkdir(parents=True, exist_ok=True)
        save_file({name: tensor.contiguous() for name, tensor in tensors.items()}, file)
    return load_file(file)


def answer(net, images):
    features = [features_of(net, image) for image in images]
    hidden, places, queries, memory = (
        torch.cat([one[name] for one in features]) for name in ("hidden", "places", "queries", "memory")
    )
    for layer in net.model.decoder.layers[FIRST:]:
        hidden = layer(hidden, None, places, queries, memory)
    hidden = net.model.decoder.layernorm(hidden)
    return {"logits": net.class_labels_classifier(hidden), "pred_boxes": net.bbox_predictor(hidden).sigmoid()}


def target_of(objects):
    classes, low, high = torch.as_tensor(objects).split([1, 2, 2], 1)
    return {"class_labels": classes[:, 0].long(), "boxes": torch.cat([(low + high) / 2, high - low], 1)}


def train(weights, x, y, batches, learning_rate=0.0001):
    net, losses = network(weights), []
    parameters = learned(net)
    groups = [  # the classifier is new, so it learns faster
        {"params": [parameter], "lr": learning_rate * (100 if name.startswith("class_") else 1)}
        for name, parameter in parameters.items()
    ]
    optimizer = torch.optim.AdamW(groups)
    for rows in batches:
        found, targets = answer(net, x[rows]), [target_of(objects) for objects in y[rows]]
        loss = net.loss_function(found["logits"], targets, "cpu", found["pred_boxes"], net.config)[0]
        optimizer.zero_grad()
        loss.backward()
        torch.nn.utils.clip_grad_norm_(parameters.values(), 0.1)
        optimizer.step()
        losses.append(loss.item())
    return parameters, {"loss": sum(losses) / max(1, len(losses))}


@torch.no_grad()
def predict(weights, x):
    net = network(weights)
    for begin in range(0, len(x), 8):
        yield answer(net, x[begin : begin + 8])


def export(weights, folder):
    net, example = network(weights), torch.zeros(1, 3, *example_shape[:2])
    torch.onnx.export(net, (example,), folder / "model.onnx", output_names=["logits", "pred_boxes"], verbose=False)
