"""Turn a task's Keras model into a training program and a frozen model (ADR 2).

`building` is the entrance, and lists the stages of a build. `exporting` explains the roles of the packages `lowering`,
`differentiating` and `planning`.
"""
