"""`edgetrain.new_task` and `edgetrain.update_task`."""
