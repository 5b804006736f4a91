"""Read each of botocore's descriptions of services once in a process. Every new session would parse them again."""

from functools import cache, partial

from botocore.loaders import JSONFileLoader

_READ = cache(partial(JSONFileLoader.load_file, JSONFileLoader()))


def share_service_descriptions() -> None:
    JSONFileLoader.load_file = staticmethod(_READ)
