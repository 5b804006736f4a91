#!/bin/sh
# The commands of docs/tutorials/fine_tuning.md. Written by `make generate`.
set -ex
cd "$(dirname "$0")"
python make_pictures.py
pip install huggingface-hub kagglehub regex sentencepiece tokenizers
pip install --no-deps keras-hub
edgetrain tasks show surfaces.py
edgetrain simulate --task surfaces.py --images pictures --rounds 5
python write_letters.py
edgetrain simulate --task greek.py --images greek --rounds 3
