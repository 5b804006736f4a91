"""Read the signed and hashed records of earlier releases, whose bytes must not change."""
