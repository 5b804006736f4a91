"""One reading of a run for the commands, the API and the reports, and one redaction of private runs."""
