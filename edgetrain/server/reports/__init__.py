"""Reports on runs as self-contained HTML files, and the estimates of time and cost that reports and plans share.

Begin with `page.py` for a run's report, and with `planning.py` for `edgetrain plan`. The facts of a run come from
`edgetrain.server.history`.
"""
