"""The methods of `Deployment` for runs and central trainings, and `Run`, `Training` and `Result`."""
