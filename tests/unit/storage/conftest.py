from tests.helpers.fakes.stubbed_clients import dynamodb, dynamodb_client, s3, s3_client, session, state_table, store

__all__ = ["dynamodb", "dynamodb_client", "s3", "s3_client", "session", "state_table", "store"]  # fixtures
