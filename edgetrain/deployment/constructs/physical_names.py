"""Parts of the few physical names that the templates must define."""

from aws_cdk import Aws, Fn


def get_short_stack_id() -> str:
    """Return the first eight hex digits of the stack's id.

    They stay the same across deployments, and change if the stack is recreated.
    """
    return Fn.select(0, Fn.split("-", Fn.select(2, Fn.split("/", Aws.STACK_ID))))
