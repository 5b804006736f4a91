"""The mask keeper: `edgetrain.federated.masking.keeper`."""

from edgetrain.lambda_entry.keeper_entry import deployed_keeper, serve_keeper

handler = serve_keeper(deployed_keeper())
