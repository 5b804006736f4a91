"""What a data owner runs, as a site or as a device: the policy's rules, the privacy ledger, and the training.

Work is checked against the policy (`rules`, `peer_rules`, `trusted_noise`) and done without access to
the network (`turn`). Its result is bound to the policy and the data (`results`), and is charged and recorded (`ledger`,
`audit`) before it leaves.

The ledger has two privacy filters.
`max_example_epsilon` limits DP-SGD and noisy metrics (`edgetrain.federated.privacy.examples`).
`max_epsilon` limits whole updates (`trusted_noise`).
"""
