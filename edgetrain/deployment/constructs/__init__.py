"""The CDK constructs that the application's stacks share. `edgetrain.cdk` has the public ones."""
