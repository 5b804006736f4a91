"""The custom resource `Migration`: `edgetrain.deployment.handlers.migration_entry`."""

from edgetrain.deployment.handlers.migration_entry import serve_migration

handler = serve_migration()
