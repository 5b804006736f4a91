"""`GET /tasks`: list the tasks that clients can train.

`routes.py` in this folder declares the route. A task is listed once it has been built. ModelsBucket (`models`) then has
a *pointer*, `programs/TASK/current.json`, which names the task's current training program.
"""

from edgetrain import keys
from edgetrain.contracts import JoinableTask, JoinableTasks, ProgramPointer, TaskSpec
from edgetrain.server.api.http import REVALIDATE, Request, Response, parameters
from edgetrain.server.api.ports import VersionStore


def list_tasks(models: VersionStore, request: Request) -> Response:
    """Return every task with a training program, and the shape of its examples.

    Raises:
        RequestRefused: the query has parameters.
    """
    # This route has no query parameters, so the call only refuses any that were sent.
    parameters(request)
    pointer = f"/{keys.POINTER_FILE}"
    programs = [
        ProgramPointer.model_validate_json(models.get(key))
        for key in models.keys(keys.PROGRAMS_PREFIX)
        if key.endswith(pointer)
    ]
    # With `REVALIDATE`, a cache has to ask the API again before it reuses the response.
    return Response(
        200, JoinableTasks(tasks=tuple(_task(models, program) for program in programs)), {"Cache-Control": REVALIDATE}
    )


def _task(models: VersionStore, program: ProgramPointer) -> JoinableTask:
    """Describe a task from its program's `task.json`. `x` and `y` are the shapes and types of inputs and labels."""
    spec = TaskSpec.model_validate_json(models.get(keys.program_file(program.task, program.program_id, keys.SPEC_FILE)))
    return JoinableTask(
        task=spec.task, title=spec.title, x=spec.x, y=spec.y, labels=spec.labels, preprocessing=spec.preprocessing
    )
