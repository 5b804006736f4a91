"""Differential privacy.

Each mechanism's module states its neighbouring relation, sensitivity, sampling, accountant and test.

Mechanisms:
    `private_sums`: DP-FedAvg, with noise from the aggregator, the mask keeper or each client.
    `clipping`: the noisy count behind an adaptive clip norm.
    `noisy_means`: a metric or a column's statistics, as a mean over clients.
    `examples`: DP-SGD, for one example.
    `site_budgets`: a site's noisy score histogram. `noisy_scores` says which metrics that gives.
Accountants: `accounting` (clients), `examples` with `fourier_accountant` (examples), and `gaussian` (no sampling).
Noise: `noise`, the discrete Gaussian. The other modules keep budgets, and decide what a run may publish.
"""
