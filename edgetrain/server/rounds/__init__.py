"""The steps of a run, one module for each state of the state machine.

A step is a plain function from stores and a request to a reply. Every step may be retried or run twice:
whatever it writes has a deterministic key and is written only once, and the first result counts.

`run_loop.py` calls the steps in their order, and is the best place to start reading. The modules that are not named
after a state are parts of these steps.
"""
