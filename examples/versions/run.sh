#!/bin/sh
# The commands of docs/tutorials/versions.md. Written by `make generate`.
set -ex
cd "$(dirname "$0")"
python collect.py 1
edgetrain up --detach --no-web
edgetrain data import --task wear --data plants --label-column state
edgetrain federate --task wear --rounds 4 --promote
edgetrain devices enrol pump-7 | EDGETRAIN_DEVICE_DIR=pump-7 sh
edgetrain models rollout wear 1
edgetrain device run --task wear --folder pump-7 --input now.csv --once
python collect.py 2
edgetrain tasks update wear --data plants --label-column state
edgetrain data import --task wear --data plants --label-column state
edgetrain federate --task wear --rounds 4 --base-version 1 --promote
edgetrain models rollout wear 2
edgetrain device run --task wear --folder pump-7 --input now.csv --once
cp now.csv without-sensor.csv
python collect.py 3
edgetrain tasks update wear --data plants --label-column state
edgetrain data import --task wear --data plants --label-column state
edgetrain federate --task wear --rounds 4 --base-version 2
edgetrain evaluate wear --version 3 --version 2
edgetrain models promote wear --version 3
edgetrain models rollout wear 3 --yes
edgetrain device run --task wear --folder pump-7 --input without-sensor.csv --once
edgetrain devices list
edgetrain models rollout wear 3 --percent 100 --yes
edgetrain device run --task wear --folder pump-7 --input now.csv --once
edgetrain models rollback wear
edgetrain device run --task wear --folder pump-7 --input now.csv --once
edgetrain models promote wear --version 2 --yes
edgetrain down
