"""The engine in C: it trains networks with a plan (`TaskSpec.plan`), faster than LiteRT.

`source/` is the engine, `build.py` compiles it, and `library.py` finds and loads the library.
`layout.py` checks a plan with the rules of `shapes.py`, `structures.py` converts it for C, and `engine.py` runs it.
If there is no library, programs run in LiteRT.
"""
