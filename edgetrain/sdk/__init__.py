"""Client side of a deployment: import data, start and follow runs, download models. Does not depend on a terminal."""
