"""Deploy the functions that `edgetrain.server.api.routes` declares, and the authoriser of devices."""
