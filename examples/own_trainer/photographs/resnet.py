"""Fine-tune the last block of a ResNet-18 on each client's class folders, and run the result on devices.

    pip install torch timm onnxscript
    edgetrain simulate --task resnet.py --data clients --set dropout=0.2

A client's images are in `CLIENT/train/CLASS/` and `CLIENT/test/CLASS/`.
The model is `timm/resnet18.a1_in1k` (Apache 2.0).
"""

import timm
import torch
from PIL import Image, ImageOps
from torch.utils.data import DataLoader
from torchvision import transforms

labels = ["cardboard", "glass", "metal", "paper", "plastic", "trash"]
image_input = {
    "size": 160,
    "resize": 176,
    "interpolation": "bicubic",
    "mean": [0.485, 0.456, 0.406],
    "std": [0.229, 0.224, 0.225],
}
tunable = {"dropout": (0.0, 0.8)}
frozen = ["conv1.*", "bn1.*", "layer1.*", "layer2.*", "layer3.*"]

TRANSFORM = transforms.Compose(
    [
        transforms.Resize(image_input["resize"], transforms.InterpolationMode.BICUBIC),
        transforms.CenterCrop(image_input["size"]),
        transforms.ToTensor(),
        transforms.Normalize(image_input["mean"], image_input["std"]),
    ]
)


class Images:
    def __init__(self, folder):
        self.files = sorted(folder.glob("*/*.jpg"))

    def __len__(self):
        return len(self.files)

    def __getitem__(self, number):
        file = self.files[number]
        return TRANSFORM(ImageOps.exif_transpose(Image.open(file)).convert("RGB")), labels.index(file.parent.name)


def read(folder):
    return Images(folder)


def network(weights=None, dropout=0.0):
    net = timm.create_model("resnet18.a1_in1k", pretrained=weights is None, num_classes=len(labels), drop_rate=dropout)
    if weights is not None:
        net.load_state_dict({name: torch.as_tensor(array) for name, array in weights.items()})
    return net


def initial_weights():
    return network().state_dict()


def train(weights, data, batches, learning_rate=0.001, dropout=0.0):
    net, losses = network(weights, dropout).requires_grad_(False), []
    groups = [  # the classifier is new, so it learns faster
        {"params": net.layer4.requires_grad_().parameters()},
        {"params": net.fc.requires_grad_().parameters(), "lr": 10 * learning_rate},
    ]
    for block in (net.bn1, net.layer1, net.layer2, net.layer3):
        block.eval()  # so that their statistics stay frozen, too
    optimizer = torch.optim.Adam(groups, lr=learning_rate)
    for images, targets in DataLoader(data, batch_sampler=batches):
        loss = torch.nn.functional.cross_entropy(net(images), targets)
        optimizer.zero_grad()
        loss.backward()
        optimizer.step()
        losses.append(loss.item())
    return net.state_dict(), {"loss": sum(losses) / max(1, len(losses))}


@torch.no_grad()
def predict(weights, data):
    net = network(weights).eval()
    for images, targets in DataLoader(data, batch_size=32):
        yield net(images), targets


def export(weights, folder):
    example = torch.zeros(1, 3, image_input["size"], image_input["size"])
    torch.onnx.export(
        network(weights).eval(), (example,), folder / "model.onnx", output_names=["logits"], verbose=False
    )
