# `make` without a target lists all targets. Everything is installed into .venv/ and node_modules/ here.
# It also has to work with Apple's GNU make 3.81.
# TensorFlow has no build for a later Python.
IS_SUPPORTED := import sys; sys.exit(sys.version_info[:2] != (3, 14))
ifndef PYTHON
PYTHON := $(firstword $(shell for name in python3 python3.14; do $$name -c '$(IS_SUPPORTED)' 2>/dev/null && echo $$name; done) python3)
endif
BIN := .venv/bin
# Each target installs what it needs. (Commands that need the detector or the fonts in node_modules install those themselves.)
PACKAGES := .venv/.installed .venv/.engine
NPM := node_modules/.installed
WEB_NPM := web/node_modules/.installed
INSTALLED := $(PACKAGES) $(NPM) $(WEB_NPM)
UV := $(BIN)/python -m edgetrain.deployment.uv
# Python caches bytecode at the first import. If it must not, uv compiles: otherwise each process would compile TensorFlow again.
COMPILED := $(if $(PYTHONDONTWRITEBYTECODE),--compile-bytecode)
NODE := $(BIN)/python -m edgetrain.common.application.node
WEB := $(NODE) -C web npm --silent
LOCK_OF = awk '/^[^ ]/ { wanted = /^$(1)==/ } wanted' requirements/dev.lock
INSTALL_EDITABLE := $(UV) pip install --python $(BIN)/python --quiet --no-deps --no-build-isolation --editable .
export PIP_DISABLE_PIP_VERSION_CHECK := 1
ifeq ($(filter-out demo install,$(MAKECMDGOALS)),)
MAKEFLAGS += --jobs=2
endif

.DEFAULT_GOAL := help
.DELETE_ON_ERROR:

.PHONY: help
help: ## list the targets
	@grep -hE '^[a-z0-9-]+:.*## ' $(MAKEFILE_LIST) | awk -F ':.*## ' '{printf "  make %-20s %s\n", $$1, $$2}'

.PHONY: install
install: $(INSTALLED) ## install all locked packages (the other targets do this automatically)

# The installer and the compiler come first, so that the engine can be compiled while the other packages arrive.
.venv/.tools: requirements/dev.lock
	@$(PYTHON) -c '$(IS_SUPPORTED)' || { echo "edgetrain: $(PYTHON) is $$($(PYTHON) --version 2>/dev/null || echo missing): expected Python 3.14 (make PYTHON=python3.14 ...)" >&2; exit 1; }
	@# The import refuses a system that is not supported.
	@$(PYTHON) -c 'import edgetrain'
	@$(PYTHON) -c 'import ensurepip' 2>/dev/null || { echo "edgetrain: $(PYTHON) cannot make virtual environments: apt-get install python3.14-venv"; exit 1; }
	@test ! -f .venv/pyvenv.cfg || $(BIN)/python -c '$(IS_SUPPORTED)' 2>/dev/null || { echo "edgetrain: .venv was made with another Python than 3.14: remove it (rm -rf .venv), and try again" >&2; exit 1; }
	@$(PYTHON) -m edgetrain.common.application.node npm --version >/dev/null
	@echo "edgetrain: installing into .venv (TensorFlow among it: a minute the first time)"
	test -x $(BIN)/python || $(PYTHON) -m venv .venv
	$(call LOCK_OF,uv) | $(BIN)/python -m pip install --quiet --no-deps --require-hashes -r /dev/stdin
	$(call LOCK_OF,ziglang) | $(UV) pip install --python $(BIN)/python --quiet --no-deps --require-hashes -r -
	@touch $@

.venv/.locked: .venv/.tools
	@# The lock file is complete. If uv resolved the packages again, it could select a newer release without a hash.
	$(UV) pip install --python $(BIN)/python --quiet --no-deps --require-hashes $(COMPILED) -r requirements/dev.lock
	@touch $@

.venv/.installed: pyproject.toml .venv/.locked
	$(INSTALL_EDITABLE)
	@touch .venv/.product $@

# Edgetrain without the tools that develop it.
.venv/.product: pyproject.toml requirements/product.lock .venv/.tools
	$(UV) pip install --python $(BIN)/python --quiet --no-deps --require-hashes -r requirements/product.lock
	$(INSTALL_EDITABLE)
	@touch $@

# Without it programs run in LiteRT, which is slower.
.venv/.own-engine: ENGINE_OPTIONS := --this-processor
.venv/.engine .venv/.own-engine: $(wildcard edgetrain/models/runtime/native/*.py edgetrain/models/runtime/native/source/*) .venv/.tools
	$(BIN)/python -m edgetrain.models.runtime.native.build --cache build/engines $(ENGINE_OPTIONS) || echo "edgetrain: programs will run under LiteRT"
	@touch .venv/.own-engine $@

node_modules/.installed: package.json package-lock.json .venv/.locked
	@echo "edgetrain: installing the CDK's command line into node_modules"
	$(NODE) npm ci --no-audit --no-fund
	@touch $@

web/node_modules/.installed: web/package.json web/package-lock.json .venv/.locked
	@echo "edgetrain: installing what builds the web app into web/node_modules"
	$(NODE) -C web npm ci --no-audit --no-fund
	@touch $@

.PHONY: web
web: $(PACKAGES) $(WEB_NPM) ## build the web app into web/dist, and print the size of a first visit
	$(WEB) run build
	$(WEB) run size

# Another target's `npm ci` must not replace node_modules while a demonstration reads it (make --jobs).
demo demo-see demo-edge demo-central demo-sites: | $(if $(word 2,$(MAKECMDGOALS)),$(INSTALLED))

.PHONY: demo
# It compiles only the modules that it imports, so Python has to keep their bytecode.
demo: $(if $(word 2,$(MAKECMDGOALS)),$(PACKAGES),.venv/.product .venv/.own-engine) ## demonstrate a federation: deploy, train 20 clients for 10 rounds, plot (build/demo)
	PYTHONDONTWRITEBYTECODE= $(BIN)/edgetrain demo --out build/demo

.PHONY: demo-see
demo-see: $(PACKAGES) $(WEB_NPM) ## demonstrate detection: deploy, sign in, detect, take screenshots (build/demo-see)
	$(BIN)/edgetrain demo see --out build/demo-see

.PHONY: demo-edge
demo-edge: $(PACKAGES) $(WEB_NPM) ## demonstrate training in browsers and phones, on your handwriting (build/demo-edge)
	$(BIN)/edgetrain demo edge --out build/demo-edge

.PHONY: demo-central
demo-central: $(PACKAGES) ## demonstrate a detector that learns from a device: train, serve, correct, retrain, update (build/demo-central)
	$(BIN)/edgetrain demo central --out build/demo-central

.PHONY: demo-sites
demo-sites: $(PACKAGES) ## demonstrate three hospitals that train in their own accounts (build/demo-sites)
	$(BIN)/edgetrain demo sites --out build/demo-sites

# tests/parts/table.py says which parts a target has. The targets on one command line share one queue of parts.
IN_PARTS := test test-all test-changed test-walkthroughs test-localcloud test-judges test-platforms record-costs
QUEUED := $(filter $(IN_PARTS),$(MAKECMDGOALS)) $(patsubst part-%,%,$(filter part-%,$(MAKECMDGOALS)))
PARTS := $(BIN)/python -m tests.parts $(if $(JOBS),--jobs=$(JOBS))
IS_YES = $(if $(filter-out yes no,$($(1)))$(word 2,$($(1))),$(error $(1) is '$($(1))': expected yes or no),$(filter yes,$($(1))))
CHOICE = $(if $(SINCE),--since='$(SINCE)') $(if $(BUDGET),--budget='$(BUDGET)') $(if $(SEED),--seed='$(SEED)')
CHOICE += $(if $(call IS_YES,PLATFORMS),--platforms) $(if $(call IS_YES,LIST),--list) $(if $(FILES),--files='$(FILES)')

.PHONY: $(IN_PARTS) queue
test: queue ## run the quick tests: logic, privacy and access, and one deployment from training to a device
test-all: queue ## run all tests of the application, also those in a browser (Chromium)
test-changed: queue ## run what CI adds to `make test`: the affected tests, and others in turn (SINCE=commit, BUDGET=seconds, LIST=yes)
test-walkthroughs: queue ## run the commands of the documentation: tutorials, notebooks, demonstrations, installation
test-localcloud: queue ## run the tests of the embedded cloud (localcloud/)
test-judges: queue ## let other programs judge our requests to DynamoDB and IAM's decisions, and run the serving context (installs them)
test-platforms: queue ## test on emulated arm64, in Firefox and WebKit, and without Linux's mechanisms (installs Debian packages)
record-costs: queue ## run the test files without a recorded cost, or FILES='file folder', and update tests/parts/costs.tsv
part-%: queue
	@:

queue: $(if $(filter-out test-localcloud localcloud-%,$(QUEUED)),$(INSTALLED),$(PACKAGES))
	$(if $(filter test-platforms platform-clients,$(QUEUED))$(if $(call IS_YES,LIST),,$(call IS_YES,PLATFORMS)),.ci/install arm64 browsers)
	$(PARTS) $(CHOICE) $(QUEUED)

.PHONY: platform-arm64 platform-browsers
platform-arm64 platform-browsers: platform-%: $(INSTALLED)
	.ci/install $*
	$(BIN)/python -m pytest --quiet tests/platforms/test_$*.py

.PHONY: coverage
coverage: $(INSTALLED) ## run `make test-all`, and measure the coverage (the unit tests take twice as long)
	$(BIN)/coverage erase
	$(PARTS) --pytest='--cov --cov-report=' test-all
	$(BIN)/coverage combine
	$(BIN)/coverage report

.PHONY: test-unit
test-unit: $(PACKAGES) $(NPM) ## run the tests without sockets
	$(BIN)/python -m pytest tests/unit

.PHONY: test-infrastructure
test-infrastructure: $(PACKAGES) $(NPM) ## test the synthesised templates
	$(BIN)/python -m pytest tests/infrastructure

.PHONY: test-integration
test-integration: $(INSTALLED) ## test the deployed state machine and handlers in the embedded cloud
	$(BIN)/python -m pytest tests/integration

.PHONY: test-web
test-web: $(PACKAGES) $(WEB_NPM) ## check the web app's style and types, and run its tests (in a browser: test-e2e)
	$(WEB) run check
	$(WEB) test

.PHONY: test-e2e
test-e2e: $(INSTALLED) ## test the web app in a real browser (Chromium), with the embedded cloud
	$(BIN)/python -m pytest tests/e2e

.PHONY: test-faults
test-faults: $(INSTALLED) ## test every fault of tests/faults/README.md (`make test-all` tests a sample)
	$(BIN)/python -m pytest --capture=no tests/faults --all-faults --write-table

.PHONY: test-grants
test-grants: $(INSTALLED) ## test the removal of every grant that a run or a training needs (`make test-all` tests a sample)
	$(BIN)/python -m pytest --capture=no tests/integration/grants tests/faults/test_training_grants.py --all-grants --timeout 3600

.PHONY: test-matrix
test-matrix: $(INSTALLED) ## train all pairs of model, target, place and protection (`make test-all` trains a sample)
	$(BIN)/python -m pytest tests/integration/matrix --whole-matrix $(if $(SEED),--matrix-seed=$(SEED))

.PHONY: fuzz
fuzz: $(PACKAGES) ## fuzz all readers for an hour (MINUTES=60, SEED=1, TARGETS='table log'); findings go to build/fuzz
	$(BIN)/python -m tests.fuzz $(TARGETS) $(if $(MINUTES),--minutes=$(MINUTES)) $(if $(SEED),--seed=$(SEED))

.PHONY: test-lowest
test-lowest: $(INSTALLED) ## install the wheel with the lowest versions that pyproject.toml allows, and test it (CI tests the newest)
	$(BIN)/python -m pytest tests/walkthroughs/test_wheel.py --lowest-versions

.PHONY: test-newest-cdk
# The CDK's packages are put in front of the locked ones. The command line gets no credentials, and so calls no account.
NEWEST_CDK := $(CURDIR)/build/newest-cdk
test-newest-cdk: $(PACKAGES) $(NPM) ## run `cdk ls` with the newest CDK library that pyproject.toml allows, and the pinned command line
	rm -rf "$(NEWEST_CDK)"
	sed -nE 's/^  "((aws-cdk|cdk-nag|constructs)[^;"]*);.*/\1/p' pyproject.toml | $(UV) pip install --python $(BIN)/python --upgrade --target "$(NEWEST_CDK)" -r -
	unset $$(env | grep -oE '^AWS_[A-Z_]+'); AWS_CONFIG_FILE=/dev/null AWS_SHARED_CREDENTIALS_FILE=/dev/null AWS_EC2_METADATA_DISABLED=true \
		EDGETRAIN_DEPLOYING=yes PYTHONPATH="$(NEWEST_CDK)" $(NODE) npx cdk ls -c target=host --output "$(NEWEST_CDK)/cdk.out"

.PHONY: test-aws
test-aws: $(INSTALLED) ## test in your AWS account: deploy, test, delete everything (asks first; ARGS='--help')
	$(BIN)/python -m tests.account $(ARGS)

.PHONY: generate
generate: $(PACKAGES) $(NPM) ## rewrite all generated files: reference pages, the API's description, snapshots of templates, golden vectors
	$(BIN)/python -m tools.generate

.PHONY: docs
docs: $(PACKAGES) ## build the manual as a site with search and the Python reference (build/site); a broken link fails
	NO_MKDOCS_2_WARNING=1 $(BIN)/mkdocs build

.PHONY: lint
lint: $(INSTALLED) ## check everything: ruff, mypy, import rules; biome and tsc for the web app; cfn-lint and a validator for templates
	$(BIN)/ruff check .
	$(BIN)/ruff format --check .
	$(BIN)/lint-imports --no-logo --no-cache
	$(BIN)/mypy
	$(WEB) run check
	$(BIN)/python -m tests.helpers.templates.lint

.PHONY: lint-ci
lint-ci: ## check the GitHub workflow with actionlint, and the scripts in .ci/ with ShellCheck
	.ci/install linters
	PATH="$$PATH:$(CURDIR)/build/linters/bin" && actionlint .github/workflows/*.yml && shellcheck .ci/*

.PHONY: format
format: $(PACKAGES) ## format the code and apply automatic fixes
	$(BIN)/ruff check --fix .
	$(BIN)/ruff format .

.PHONY: lock
lock: $(PACKAGES) ## update the lock files
	$(BIN)/python -m requirements.lock

.PHONY: clean
clean: ## remove build results (not .venv and node_modules)
	rm -rf build cdk.out .edgetrain .coverage .coverage.* .mypy_cache .pytest_cache .ruff_cache .hypothesis
