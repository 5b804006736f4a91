"""Carry the weights of a version over to a model with other classes, inputs or scales (ADR 65).

The entry is `carry.plan_carry`.
"""
