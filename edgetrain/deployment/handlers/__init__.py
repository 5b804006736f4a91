"""Adapters between Lambda's events and the application's steps and routes.

All functions use `lambda_runtime`. `state_entry` is for the states of runs and central trainings,
`training_entry` has what only the latter need, `route_entry` and `stores` are for the routes of the HTTP API.
"""
