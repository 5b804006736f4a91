"""`edgetrain.simulate`, and the last steps of a simulation, which make and save its `Result`."""
