"""A task for photographs in class folders."""

from edgetrain.datasets.boxes.checks import Box
from edgetrain.datasets.boxes.images import AnnotatedImage, ImageCollection
from tests.helpers.fakes.coco import jpeg


class Photographs(ImageCollection):
    """Clients with `each` training images and a test image. Their first image has `most_objects` boxes."""

    kind = "coco"
    labels = ("cell",)

    def __init__(self, clients=10, each=2, most_objects=1, *, has_validation=False):
        self._clients = clients
        self._each = each
        self.most_objects = most_objects
        self.has_validation = has_validation

    def description(self):
        return {"kind": self.kind, **vars(self)}

    def clients(self):
        return [f"c{number:02d}" for number in range(self._clients)]

    def __iter__(self):
        body = jpeg(40, 30)
        for place, client in enumerate(self.clients()):
            for number in range(self._each + 1):
                id_ = 100 * place + number
                boxes = [Box(100 * id_ + i, 0, i, 2, 5, 5) for i in range(1 if number else self.most_objects)]
                is_test = number == self._each
                validation = self.has_validation and number == 1
                yield AnnotatedImage(id_, f"{id_}.jpg", client, is_test, 40, 30, boxes, "", lambda: body, validation)
