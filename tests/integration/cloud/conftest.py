from localcloud.tests.helpers.empty_cloud import client, empty_cloud, name

__all__ = ["client", "empty_cloud", "name"]  # fixtures: a cloud without stacks
