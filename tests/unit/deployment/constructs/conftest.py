from localcloud.tests.helpers.benches import bench, opened

__all__ = ["bench", "opened"]  # fixtures
