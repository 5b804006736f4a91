"""Parts of `edgetrain demo central`: generated images, a device, a simulated reviewer, and the steps."""
