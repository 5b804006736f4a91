#!/bin/sh
# The commands of docs/tutorials/your_own_task.md. Written by `make generate`.
set -ex
cd "$(dirname "$0")"
python make_readings.py
head -n 3 readings/device-00.csv
edgetrain tasks new activity
edgetrain tasks show activity.py
python cut_windows.py
edgetrain up --detach
edgetrain data import --task activity.py --data windows
edgetrain federate --task activity.py --rounds 6 --clients-per-round 8 --run-id activity-1
edgetrain models list
edgetrain models download activity --out model
edgetrain down
