#!/bin/bash
# Runs as root whenever the instance starts, for at most five minutes. What takes longer goes on behind it, as the notebooks' user.
set -eu
dnf install -y -q make python3.14 unzip
aws s3 cp --region ${AWS::Region} ${Project} /tmp/edgetrain.zip
chmod a+r /tmp/edgetrain.zip
sudo -u ec2-user -i bash -eu <<'USER'
mkdir -p ~/SageMaker/edgetrain
cd ~/SageMaker/edgetrain
# The files of an earlier deployment may have moved.
rm -rf edgetrain lambdas
unzip -DDoq /tmp/edgetrain.zip -x 'notebooks/*.ipynb'
unzip -DDnq /tmp/edgetrain.zip 'notebooks/*.ipynb'
nohup python3.14 -m notebooks.stop_when_idle ${AWS::Region} ${IdleMinutes} > idle.log 2>&1 < /dev/null &
nohup bash -eu > install.log 2>&1 <<'INSTALL' &
# Node.js is outside the instance's volume, and so is installed at each start.
~/anaconda3/bin/conda create --quiet --yes --prefix ~/nodejs --override-channels --channel conda-forge nodejs=26
PATH=~/nodejs/bin:$PATH
# An environment of another Python cannot be used.
test -d .venv/lib/python3.14 || rm -rf .venv
make PYTHON=python3.14 .venv/.engine node_modules/.installed
.venv/bin/python -m ipykernel install --user --name edgetrain --display-name Edgetrain --env PATH "$PATH"
INSTALL
USER
