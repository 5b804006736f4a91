"""A small U-Net, from folders of images and masks (docs/own_trainer.md#examples):
edgetrain simulate --task unet.py --data labs
"""

import numpy as np
import torch
from PIL import Image
from torch import nn
from torch.utils.data import DataLoader, Dataset

from edgetrain import ClientSettings

client = ClientSettings(batch_size=8)
labels, metrics, SIZE = ["background", "object"], ["dice"], (128, 128)


class Images(Dataset):
    """The files in `images/`. Each has a file of its name in `masks/`, in which the background is black."""

    def __init__(self, folder):
        self.folder, self.names = folder, sorted(file.name for file in (folder / "images").glob("[!.]*.png"))

    def __len__(self):
        return len(self.names)

    def __getitem__(self, number):
        image = Image.open(self.folder / "images" / self.names[number]).convert("L").resize(SIZE)
        mask = Image.open(self.folder / "masks" / self.names[number]).convert("L").resize(SIZE, Image.NEAREST)
        return np.float32(image)[None] / 255, np.int64(np.array(mask) > 0)


def block(inputs, outputs):
    return nn.Sequential(nn.Conv2d(inputs, outputs, 3, padding=1), nn.GroupNorm(4, outputs), nn.ReLU())


class UNet(nn.Module):
    def __init__(self, weights=None):
        super().__init__()
        self.down = nn.ModuleList([block(1, 8), block(8, 16), block(16, 32)])
        self.up, self.classes = nn.ModuleList([block(48, 16), block(24, 8)]), nn.Conv2d(8, len(labels), 1)
        if weights is not None:
            self.load_state_dict({name: torch.as_tensor(array) for name, array in weights.items()})

    def forward(self, x):
        maps = [self.down[0](x)]
        for layer in self.down[1:]:
            maps.append(layer(nn.functional.max_pool2d(maps[-1], 2)))
        x = maps.pop()
        for layer in self.up:
            x = layer(torch.cat([nn.functional.interpolate(x, scale_factor=2), maps.pop()], 1))
        return self.classes(x)


def read(folder):
    return Images(folder)


def initial_weights():
    return UNet().state_dict()


def train(weights, images, batches, learning_rate=0.005):
    net = UNet(weights)
    optimizer = torch.optim.Adam(net.parameters(), lr=learning_rate)
    for x, masks in DataLoader(images, batch_sampler=batches):
        optimizer.zero_grad()
        nn.functional.cross_entropy(net(x), masks).backward()
        optimizer.step()
    return net.state_dict()


@torch.no_grad()
def predict(weights, images):
    """Yield each pixel's probabilities and class.

    Edgetrain counts them, so Dice is that of all sites' pixels together.
    """
    net = UNet(weights).eval()
    for x, masks in DataLoader(images, batch_size=8):
        yield net(x).softmax(1).permute(0, 2, 3, 1), masks
