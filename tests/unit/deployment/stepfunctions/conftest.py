from localcloud.tests.unit.stepfunctions.conftest import bench, opened

__all__ = ["bench", "opened"]  # fixtures
