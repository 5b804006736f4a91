"""The parts of `edgetrain deploy`: what it will deploy, and its steps (docs/adr/0011)."""
