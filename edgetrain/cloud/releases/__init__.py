"""Find the release of Edgetrain that wrote a deployment, and how far its stored data are migrated."""
