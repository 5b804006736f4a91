# Runs every test: on Linux with one job for each part, and on macOS in one job. `make lint-ci` checks this file.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

# A new commit cancels the run for the earlier one, except on main.
concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  linux:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        job: # `checks`, and the parts of tests/parts/table.py
          - checks
          - platform-clients
          - e2e
          - integration
          - engines
          - sanitizers
          - unit
          - fuzz
          - cli
          - sites
          - tasks
          - faults
          - judges
          - accuracy
          - api
          - infrastructure
          - walkthrough-demo_central
          - walkthrough-photographs
          - walkthrough-cdk
          - walkthrough-notebooks
          - walkthrough-demos
          - walkthrough-the_loop
          - walkthrough-fine_tuning
          - walkthrough-sensors
          - walkthrough-data_guides
          - walkthrough-pytorch_tools
          - walkthrough-trainer_examples
          - walkthrough-wheel
          - walkthrough-aws
          - walkthrough-hospitals
          - walkthrough-first_federation
          - walkthrough-devices
          - walkthrough-erasing
          - walkthrough-flower
          - walkthrough-housekeeping
          - walkthrough-lora
          - walkthrough-opacus
          - walkthrough-own_key
          - walkthrough-own_trainer
          - walkthrough-phone
          - walkthrough-python_page
          - walkthrough-raspberry_pi
          - walkthrough-settings
          - walkthrough-unattended
          - walkthrough-versions
          - walkthrough-your_own_strategy
          - walkthrough-your_own_task
          - localcloud-integration
          - localcloud-unit
          - platform-posix
          - cloud
          - logic-1
          - logic-2
          - keras
          - templates
          - web
    # .ci/install names Debian's packages, and takes Python and Node.js from conda-forge.
    # The tests need a first process that reaps orphans, and the browsers need shared memory.
    container:
      image: debian:12
      options: --init --shm-size 2g
    steps:
      # Without git, the checkout is not a repository, and the tests cannot list its files.
      - name: Install git
        run: |
          apt-get update -q
          apt-get install -q -y --no-install-recommends ca-certificates git
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: .ci/run ${{ matrix.job }}

  macos:
    runs-on: macos-15 # Apple silicon, with Chrome
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: .ci/run --all
