#!/bin/sh
# The commands of docs/tutorials/sensors.md. Written by `make generate`.
set -ex
cd "$(dirname "$0")"
python record.py
edgetrain simulate --task moves --data logs --label-column activity --window 2.56s --save moves-model
edgetrain predict moves-model day.csv
edgetrain simulate --task whistles --data sounds --save whistles-model
edgetrain predict whistles-model room.wav
edgetrain simulate --task load --data meters --label-column kwh --ahead 1h --save load-model
edgetrain predict load-model week.csv
edgetrain up --detach
edgetrain data import --task moves --data logs --label-column activity
edgetrain data import --task whistles --data sounds
edgetrain federate --task moves && edgetrain models rollout moves 1
edgetrain federate --task whistles && edgetrain models rollout whistles 1
edgetrain devices enrol wrist | sh
cat day.csv | edgetrain device run --task moves --input -
cat room.wav | edgetrain device run --task whistles --input -
edgetrain down
