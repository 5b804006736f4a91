"""Read each of botocore's descriptions of services once in a process. Every new session would parse them again."""

from functools import cache, partial

from botocore.loaders import JSONFileLoader

_READ = cache(partial(JSONFileLoader.load_file, JSONFileLoader()))


def share_service_descriptions() -> None:
    JSONFileLoader.load_file = staticmethod(_read_with_own_routes)


def _read_with_own_routes(path):
    """An S3 client removes the bucket from its operations' routes, but moto needs them whole."""
    found = _READ(path)
    if found is None or not path.endswith("service-2"):
        return found
    operations = {name: one | {"http": {**one["http"]}} for name, one in found["operations"].items()}
    return found | {"operations": operations}
