"""Everything that Edgetrain knows about its earlier releases. All other code knows only today's formats.

Each subpackage has its own place among the layers of `.importlinter`, just below the code that calls it.
"""
