"""The deployed resources, as code.

Importing this package starts nothing: the CDK's kernel starts with `stacks.application`.
"""
