"""Reproducible measurements (benchmarks/README.md). These programs print times; tests never assert any."""
