"""How good the models, the strategies and the judgements of drift are."""
