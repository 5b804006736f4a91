"""Set up a deployment, and manage its versions, fleet, sites, users, schedules and data."""
