"""Centre and scale a model's inputs and labels with noise, so that DP-SGD learns from them (docs/adr/0096).

The clients' true means and deviations must not be published. So a private run estimates them with noise in its first
rounds (`estimators`), for the inputs that `layout` finds. Clients train in the standardised units, and `scaler`
converts examples and weights between these and the model's own.
"""
