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
  - Start:
      - docs/concepts.md
      - docs/installing.md
      - docs/tutorials/first_federation.md
      - docs/tutorials/your_own_task.md
      - docs/tutorials/aws.md
      - docs/frameworks.md
  - Tutorials:
      - docs/tutorials/hospitals.md
      - docs/tutorials/photographs.md
      - docs/tutorials/raspberry_pi.md
      - docs/tutorials/fine_tuning.md
      - docs/tutorials/sensors.md
      - docs/tutorials/versions.md
      - docs/tutorials/unattended.md
      - docs/tutorials/your_own_strategy.md
  - Guides:
      - docs/python.md
      - docs/tasks.md
      - docs/own_trainer.md
      - docs/data.md
      - docs/tables.md
      - docs/logs.md
      - docs/forecasts.md
      - docs/images.md
      - docs/sound.md
      - docs/datasets.md
      - docs/runs.md
      - docs/strategies.md
      - docs/privacy.md
      - docs/secure_aggregation.md
      - docs/sites.md
      - docs/site_policy.md
      - docs/central.md
      - docs/predictions.md
      - docs/devices.md
      - docs/device_predictions.md
      - docs/device_training.md
      - docs/fleets.md
  - Operate:
      - docs/deploying.md
      - docs/runbook.md
      - docs/security.md
      - docs/troubleshooting.md
      - docs/upgrading.md
  - Look up:
      - docs/api.md
      - docs/papers.md
      - docs/status.md
  - Reference:
      - docs/reference/README.md
      - docs/reference/commands.md
      - docs/reference/python.md
      - docs/reference/run-input.md
      - docs/reference/errors.md
      - docs/reference/http.md
      - docs/reference/policy.md
      - docs/reference/objects.md
      - docs/reference/settings.md
      - docs/reference/formats.md
      - docs/reference/imports.md
      - docs/reference/models.md
      - docs/reference/devices.md
      - docs/reference/protocol.md
      - docs/reference/privacy.md
      - docs/reference/guarantees.md
      - docs/reference/reliability.md
      - docs/reference/metrics.md
      - benchmarks/README.md
      - notebooks/README.md
      - examples/README.md
      - CHANGELOG.md
  - Contribute:
      - CONTRIBUTING.md
      - docs/contributing/recipes.md
      - docs/contributing/tests.md
      - docs/architecture.md
      - docs/adr/README.md
      - web/README.md
      - localcloud/README.md
      - SECURITY.md
