"""Decide whether a version may go live (ADR 86).

Only `gate` decides. It reads no store, so other modules gather its `facts`:

- `federated_runs` for a run with `promote`;
- `central_trainings` for a central training, with or without a schedule;
- `judging` for versions that runs without rounds have measured: those of schedules, of the console, and of runs whose
  test examples are on devices or at sites.

They measure with `on_test_set` (in this process) or `measuring` (by runs), and read earlier results with `evidence`.
"""
