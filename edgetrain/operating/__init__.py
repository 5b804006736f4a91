"""What an operator does with a deployment beside runs: its setup, versions, fleet, sites, users and data."""
