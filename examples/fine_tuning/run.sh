#!/bin/sh
# The commands of docs/tutorials/fine_tuning.md. Written by `make generate`.
set -ex
cd "$(dirname "$0")"
python make_pictures.py
edgetrain simulate --task materials --images pictures
edgetrain up --detach
edgetrain data import --task materials --images pictures
edgetrain federate --task materials --promote
edgetrain models rollout materials 1
edgetrain devices enrol bench | sh
edgetrain device run --task materials --input pictures/phone-0/grass --keep doubtful --once
edgetrain down
pip install huggingface-hub kagglehub regex sentencepiece tokenizers
pip install --no-deps keras-hub
edgetrain tasks show surfaces.py
edgetrain simulate --task surfaces.py --images pictures --rounds 5
python write_letters.py
edgetrain simulate --task greek.py --images greek --rounds 3
