# The manual as a site: `make docs`. Paths are relative to the repository (tools/site.py).
site_name: Edgetrain
site_dir: build/site
strict: true
use_directory_urls: false
hooks: [tools/site.py]
validation:
  anchors: warn
  unrecognized_links: warn
not_in_nav: "*"
theme:
  name: material
  font: false
  features: [navigation.top, content.code.copy, search.highlight]
markdown_extensions:
  - pymdownx.highlight
  - pymdownx.superfences
  - toc:
      permalink: true
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}
plugins:
  - search
nav:
  - Home: README.md
  - Index: docs/README.md
  - Begin:
      - docs/installing.md
      - docs/tutorials/first_federation.md
      - docs/tutorials/aws.md
      - docs/python.md
      - docs/tutorials/your_own_task.md
      - docs/tutorials/your_own_strategy.md
      - docs/tutorials/scaffold.md
      - docs/tutorials/hospitals.md
      - docs/tutorials/fine_tuning.md
      - docs/tutorials/lora.md
      - docs/tutorials/photographs.md
      - docs/tutorials/the_loop.md
      - docs/tutorials/phone.md
      - docs/tutorials/raspberry_pi.md
      - docs/demonstrations.md
      - notebooks/README.md
      - examples/README.md
  - Choose: [docs/frameworks.md, docs/tasks.md, docs/costs.md, docs/status.md, docs/stability.md]
  - PyTorch and other frameworks: [docs/own_trainer.md, docs/trainer_data.md, docs/trainer_examples.md, docs/flower.md]
  - Federated training:
      - docs/runs.md
      - docs/simulation.md
      - docs/clients.md
      - docs/strategies.md
      - docs/report.md
      - docs/verify.md
      - docs/reliability.md
      - docs/robustness.md
      - docs/privacy.md
      - docs/example_privacy.md
      - docs/secure_aggregation.md
      - docs/erasing.md
      - docs/protocol.md
      - docs/compare.md
      - docs/papers.md
  - Sites: [docs/sites.md, docs/site_policy.md, docs/site_security.md, docs/site_jobs.md]
  - Central training and edge:
      - docs/central.md
      - docs/detector.md
      - docs/pretrained.md
      - docs/endpoint.md
      - docs/devices.md
      - docs/feedback.md
      - docs/api.md
      - web/README.md
  - Data and models: [docs/data.md, docs/tables.md, docs/keras.md, docs/model_files.md, docs/shakespeare.md]
  - Operate:
      - docs/console.md
      - docs/deploying.md
      - docs/construct.md
      - docs/settings.md
      - docs/upgrading.md
      - docs/observability.md
      - docs/runbook.md
      - docs/security.md
  - Look up:
      - docs/reference/python.md
      - docs/reference/commands.md
      - docs/reference/run-input.md
      - docs/reference/errors.md
      - docs/troubleshooting.md
      - docs/reference/README.md
      - docs/glossary.md
      - benchmarks/README.md
  - Contribute: [CONTRIBUTING.md, docs/architecture.md, docs/adr/README.md, localcloud/README.md, SECURITY.md, CHANGELOG.md]
