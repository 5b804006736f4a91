#!/bin/sh
# The commands of docs/tutorials/your_own_strategy.md. Written by `make generate`.
set -ex
cd "$(dirname "$0")"
edgetrain simulate --task digits --model mlp --clients 10 --alpha 0.1 --clients-per-round 10 --steps 50 --learning-rate 0.03 --rounds 15
edgetrain simulate --task digits --model mlp --clients 10 --alpha 0.1 --clients-per-round 10 --steps 50 --learning-rate 0.03 --rounds 15 --strategy drift.py
edgetrain simulate --task digits --model mlp --clients 10 --alpha 0.1 --clients-per-round 10 --steps 50 --learning-rate 0.03 --rounds 15 --strategy scaffold
