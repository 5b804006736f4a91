#!/bin/sh
# The commands of docs/tutorials/hospitals.md. Written by `make generate`.
set -ex
cd "$(dirname "$0")"
edgetrain up --detach --no-web --account 111122223333 --account 444455556666:eu-west-1
(eval "$(edgetrain env --account 111122223333)"; python ward.py north 0 450)
(eval "$(edgetrain env --account 444455556666)"; python ward.py south 450 569)
edgetrain tasks new tumours --label-column diagnosis --classes benign,malignant --bounds "worst radius=5:30" --bounds "worst texture=10:40" --bounds "worst smoothness=0.05:0.2" --bounds "worst concave points=0:0.3"
edgetrain sites invite north --account 111122223333 --task tumours.py --epsilon 8 > north.json
edgetrain sites invite south --account 444455556666 --task tumours.py --epsilon 8 > south.json
edgetrain site new north.json --data s3://ward-north/tumours/ --epsilon 8 --policy north.toml
edgetrain site check --policy north.toml
edgetrain site deploy --policy north.toml
edgetrain site join --policy north.toml
edgetrain site new south.json --data s3://ward-south/tumours/ --epsilon 6 --policy south.toml
edgetrain site deploy --policy south.toml
edgetrain site join --policy south.toml
edgetrain federate --task tumours --sites north,south --rounds 25 --run-id first
edgetrain federate --task tumours --sites north,south --example-epsilon 5 || true
edgetrain site log --policy south.toml --last 2
python cohort.py
for site in east west city; do edgetrain sites invite $site --server --task trial > $site/trial.json; done
for site in east west city; do (cd $site && edgetrain site new trial.json --data trial --epsilon none --test-share 0 && edgetrain site join); done
for site in east west city; do edgetrain site serve --policy $site/site.toml > $site.log 2>&1 & echo $! >> servers; done
edgetrain sites describe --task trial --by treatment --label-column days --event-column death --time-step 365 --model regression --save paper
hash=$(edgetrain sites program --task trial.py); for site in east west city; do edgetrain site approve $hash --share sums --policy $site/site.toml; done
edgetrain federate --task trial --sites east,west,city
edgetrain tasks new bleeding --model regression --label-column bled --classes no,yes --bounds age=18:100 --categories sex=female,male --categories treatment=control,drug
for site in east west city; do edgetrain sites invite $site --task bleeding.py > $site/bleeding.json; done
for site in east west city; do (cd $site && edgetrain site new bleeding.json --data surgery && edgetrain site join); done
edgetrain federate --task bleeding --sites east,west,city
edgetrain evaluate bleeding --by sex
edgetrain site model --save east/model --policy east/site.toml
printf 'age,sex,treatment\n80,female,drug\n' > new.csv
edgetrain predict east/model new.csv --explain
kill $(cat servers)
edgetrain down
