"""The mask keeper: `edgetrain.federated.masking.keeper`."""

from edgetrain.deployment.handlers.keeper_entry import deployed_keeper, serve_keeper

handler = serve_keeper(deployed_keeper())
