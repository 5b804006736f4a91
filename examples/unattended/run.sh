#!/bin/sh
# The commands of docs/tutorials/unattended.md. Written by `make generate`.
set -ex
cd "$(dirname "$0")"
edgetrain up --detach --no-web
edgetrain tasks new pumps --label-column state --classes ok,worn --bounds heat=40:110 --bounds vibration=0:5 --model trees
edgetrain tasks build pumps.py
for n in 1 2 3 4; do python pump.py $n true; edgetrain devices enrol pump-$n | EDGETRAIN_DEVICE_DIR=pump-$n sh; done
for n in 1 2 3 4; do (python pump.py $n | edgetrain device run --task pumps --folder pump-$n --input - --train labels-$n --share-counts --count-every 10s --every 3) > pump-$n.jsonl 2> pump-$n.log & done
edgetrain federate --task pumps.py --devices 4 --rounds 3
edgetrain models rollout pumps 1
until [ "$(edgetrain devices list | grep -c steady)" -ge 4 ]; do sleep 15; done
touch new-sensors
until edgetrain models show pumps | grep "fleet .* has changed"; do sleep 15; done
for n in 1 2 3 4; do python pump.py $n true; done
edgetrain evaluate pumps --devices 4
edgetrain devices list
edgetrain schedule pumps --every 7d --monthly-dollars 5 --devices 4 --rounds 3 --stages 25,100 --wait 20s
edgetrain schedule pumps --now
edgetrain down
edgetrain up --detach --no-web --no-deploy
edgetrain models rollout pumps 2 --stages 25,100 --wait 20s --follow
edgetrain schedule pumps --now
edgetrain schedule
for n in 1 2 3 4; do python pump.py $n swapped; done
edgetrain federate --task pumps --devices 4 --rounds 3
edgetrain models rollout pumps 3 --stages 25,100 --wait 20s --follow --yes || echo "exit code $?"
edgetrain schedule pumps --remove
touch stop; wait
edgetrain down
