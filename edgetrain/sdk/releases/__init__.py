"""Find the release of Edgetrain that wrote a deployment, and the steps of docs/upgrading.md that it needs."""
