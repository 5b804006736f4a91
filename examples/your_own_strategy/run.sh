#!/bin/sh
# The commands of docs/tutorials/your_own_strategy.md. Written by `make generate`.
set -ex
cd "$(dirname "$0")"
edgetrain simulate --task digits --alpha 0.1 --clients-per-round 5 --rounds 15
edgetrain simulate --task digits --alpha 0.1 --clients-per-round 5 --rounds 15 --strategy signs.py
