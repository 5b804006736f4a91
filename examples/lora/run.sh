#!/bin/sh
# The commands of docs/tutorials/fine_tuning.md. Written by `make generate`.
set -ex
cd "$(dirname "$0")"
python pretrain.py
edgetrain tasks show adapted.py
edgetrain simulate --task adapted.py --data slanted --rounds 5
