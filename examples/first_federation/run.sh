#!/bin/sh
# The commands of docs/tutorials/first_federation.md. Written by `make generate`.
set -ex
cd "$(dirname "$0")"
edgetrain up --detach --no-web
edgetrain data import --task digits --clients 20 --alpha 0.3
edgetrain federate --task digits --rounds 8 --run-id first
edgetrain runs show first
(eval "$(edgetrain env)"; python look.py)
edgetrain status --json | python -c 'import json, sys; print(json.load(sys.stdin)["pid"])' > cloud.pid
edgetrain federate --task digits --rounds 1000 --run-id survivor --detach
until edgetrain runs show survivor | grep "^ *1 "; do sleep 1; done; kill -9 "$(cat cloud.pid)"
edgetrain up --detach --no-web
edgetrain runs show survivor --json | python -c 'import json, sys; print(len(json.load(sys.stdin)["rounds"]) + 2)' > rounds
until edgetrain runs show survivor | grep "^ *$(cat rounds) "; do sleep 1; done; edgetrain runs stop survivor
edgetrain federate --task digits --rounds "$(cat rounds)" --run-id calm
for run in calm survivor; do edgetrain runs show $run --json | python -c "import json, sys; print(json.load(sys.stdin)['rounds'][$(cat rounds) - 1]['next_global_sha256'])"; done
edgetrain verify survivor
edgetrain report first --out report.html
edgetrain federate --task digits --rounds 8 --run-id momentum --strategy fedavgm
edgetrain report first momentum --out compared.html
edgetrain models list
edgetrain models download digits --version 1 --out model
python classify.py
edgetrain models promote digits --version 1
edgetrain users add reader --scopes predict
python -c 'print([[[0, 0, 0, 1, 1, 0, 0, 0]] * 8])' > one.json
curl -s -H "Authorization: Bearer $(edgetrain token reader)" --json "{\"instances\": $(cat one.json)}" "$(edgetrain outputs ApiUrl)/predictions?task=digits"
edgetrain down
