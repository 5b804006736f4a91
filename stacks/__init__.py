"""The deployed resources, as CDK code. Start reading at `stacks.application`, which creates all stacks.

Importing this package starts nothing: the CDK's Node.js process starts with the import of `stacks.application`.
"""
