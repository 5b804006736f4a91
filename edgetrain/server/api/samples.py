"""Example requests and responses for the API's OpenAPI document and its Postman collection.

The routes' declarations and `openapi.py` use them, and `make generate` writes them into `docs/`. `objects` and `digits`
are built-in tasks, and `pumps` is made up.
"""

from typing import Any, Final

#: A JPEG of 24 x 16 pixels in base64: a red disc in front of the sky.
IMAGE: Final = (
    "/9j/4AAQSkZJRgABAQAAAQABAAD/2wBDABALDA4MChAODQ4SERATGCgaGBYWGDEjJR0oOjM9PDkzODdASFxOQERXRTc4UG1RV19i"
    "Z2hnPk1xeXBkeFxlZ2P/2wBDARESEhgVGC8aGi9jQjhCY2NjY2NjY2NjY2NjY2NjY2NjY2NjY2NjY2NjY2NjY2NjY2NjY2NjY2Nj"
    "Y2NjY2NjY2P/wAARCAAQABgDASIAAhEBAxEB/8QAFgABAQEAAAAAAAAAAAAAAAAABAAB/8QAIBAAAwABAgcAAAAAAAAAAAAAAAEC"
    "EQMEEyEiMUFRYf/EABYBAQEBAAAAAAAAAAAAAAAAAAMBBP/EABwRAAEEAwEAAAAAAAAAAAAAAAEAAxESAgQxE//aAAwDAQACEQMR"
    "AD8AaEvdtX0JOfvkWCva2rxPOfeRXy4AKK6gaJPqlxSuVU9mRmnHDhSnnBDYzAnqy5RY14v/2Q=="
)
#: A response of `POST /detections` for task `objects`. The row is [class, score, xmin, ymin, xmax, ymax], with the box
#: in fractions of the image.
PREDICTION: Final[list[dict[str, Any]]] = [{"prediction": [[0, 0.83, 0.104, 0.062, 0.498, 0.985]]}]
#: A request to `POST /feedback` that corrects it. Its rows have no score.
CORRECTION: Final[dict[str, Any]] = {
    "file": f"data:image/jpeg;base64,{IMAGE}",
    "task": "objects",
    "version": "1",
    "objects": [[0, 0.104, 0.062, 0.498, 0.985]],
}
#: The id under which every deployment stores `CORRECTION`. It is derived from the task, the version, the image and the
#: objects (`images/send_feedback.py`), so it has to change with any of them.
CORRECTION_ID: Final = "a421ddd5-09d1-5ce9-a121-bbf5b3725bed"
#: One input of a prediction for each of three kinds of tasks. `ANSWERS` has their responses under the same names. Every
#: deployment answers the first one, with task `objects`.
INSTANCES: Final[dict[str, Any]] = {
    "picture": {"data": IMAGE},
    "row": {"Heat": 81.5, "Line": "B", "Age": None},
    "array": [[0.1, 9.8, 0.3], [0.2, 9.7, 0.1]],
}
ANSWERS: Final[dict[str, Any]] = {
    "picture": {
        "predictions": [{"objects": [{"label": "Person", "score": 0.83, "box": [0.104, 0.062, 0.498, 0.985]}]}]
    },
    "row": {"predictions": [{"label": "yes", "probabilities": {"no": 0.08, "yes": 0.92}}]},
    "array": {"predictions": [{"values": {"speed": 1.4}}]},
}
#: The task that takes the `row` of `INSTANCES`, as an entry in the list of served tasks.
SERVED: Final[dict[str, Any]] = {
    "task": "pumps",
    "title": "Pumps",
    "version": 1,
    "kind": "classification",
    "takes": "rows",
}
#: The full description of that task, a `ServedTask`, whose fields are explained there. Its `shape` counts one input for
#: each column of numbers, and one for each value of `Line`.
INTERFACE: Final[dict[str, Any]] = {
    **SERVED,
    "labels": ["no", "yes"],
    "shape": [4],
    "columns": [
        {"name": "Heat", "kind": "number", "takes_gaps": True},
        {"name": "Line", "kind": "category", "takes_gaps": True, "values": ["A", "B"]},
        {"name": "Age", "kind": "number", "takes_gaps": True},
    ],
    "missing": [],
    "steps": [],
    "x_range": None,
    "example": {"Heat": 0, "Line": "A", "Age": 0},
    "most_instances": 10_000,
}
#: The input of a run.
RUN: Final[dict[str, Any]] = {"task": "digits", "rounds": 10, "clients_per_round": 10, "run_id": "first-run"}
