#!/bin/sh
# The commands of docs/tutorials/fine_tuning.md. Written by `make generate`.
set -ex
cd "$(dirname "$0")"
python make_images.py
edgetrain simulate --task materials --data images --save materials-model
edgetrain up --detach
edgetrain data import --task materials --data images
edgetrain federate --task materials --promote
edgetrain models rollout materials 1
edgetrain devices enrol bench | sh
edgetrain device run --task materials --input images/phone-0/grass --keep doubtful --once
edgetrain down
pip install huggingface-hub kagglehub regex sentencepiece tokenizers
pip install --no-deps keras-hub
edgetrain tasks show surfaces.py
edgetrain simulate --task surfaces.py --data images --rounds 5
python write_letters.py
edgetrain simulate --task greek.py --data greek --rounds 3
