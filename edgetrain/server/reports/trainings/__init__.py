"""The report of a central training: collect its records and some test images, and build an HTML file like a run's."""
