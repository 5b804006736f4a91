"""Parts of the few physical names that the templates must define."""

from aws_cdk import Aws, Fn


def life_of_stack() -> str:
    """Return eight digits that are the same in every deployment of a stack, and change if it is deleted and recreated."""
    return Fn.select(0, Fn.split("-", Fn.select(2, Fn.split("/", Aws.STACK_ID))))
