"""Put the server and sites on AWS or into the embedded cloud.

- `constructs/` has the CDK constructs, from which `stacks/` builds the application.
- `packaging/` builds the Lambda layers and the build contexts of container images.
- `handlers/` runs inside Lambda, and adapts its events to the plain functions of `edgetrain.server`.
- The other modules synthesise the application, start the embedded cloud, and hold the names and defaults on which the
  stacks and the commands have to agree.
"""
