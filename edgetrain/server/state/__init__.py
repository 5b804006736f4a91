"""The server's records of runs, versions, devices and schedules, and the AWS services that it calls."""
