"""Secure aggregation: clients add masks to their updates, so that the aggregator learns only their sum.

With a mask keeper (`keeper`, `seeds`), there are two servers that must not collude.
The aggregator reads masked updates, the keeper reads the seeds of their masks, and it returns only the sum of at least
`fewest` masks, once for each round. Clients need not know one another, and one that drops out is in neither sum.

With peers (`peers`), there is no second server. Sites that have pinned each other's keys use pairwise masks,
which cancel in the sum, as in Bonawitz et al., "Practical Secure Aggregation for Privacy-Preserving Machine Learning"
(CCS 2017). There is no secret sharing, so none may drop out.

A mask is a pseudorandom stream (`streams`) in a ring of integers (`ring`). Masks give no differential privacy:
the sum is exact, unless the keeper adds noise (`edgetrain.federated.privacy.private_sums`). Test:
`tests/unit/federated/masking/test_masks.py`.
"""
