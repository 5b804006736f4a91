"""The route about central trainings."""
