"""The learner of regressions with standard errors: least squares, logistic, Poisson's and Cox's."""
