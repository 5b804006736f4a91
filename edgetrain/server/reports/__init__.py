"""Write a run's report: read its records, and build a self-contained HTML file."""
