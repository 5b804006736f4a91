"""Pretrained and fixed networks, and the download of their weights. Task files get them from `edgetrain.backbones`."""
