"""Run a user's own trainer in place of a training program (docs/own_trainer.md).

No Lambda function imports this package.
"""
