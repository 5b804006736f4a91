"""P-values and quantiles agree with SciPy's, also far in the tail."""

import pytest
from scipy import stats

from edgetrain.federated.learners.regression.significance import compute_p_value, compute_quantile


@pytest.mark.parametrize("freedom", [0, 1, 2, 7, 30, 999, 1001, 10**5, 10**7])
def test_they_have_nine_digits(freedom):
    distribution = stats.t(freedom) if freedom else stats.norm()
    assert compute_quantile(freedom) == pytest.approx(distribution.isf(0.025), rel=1e-9)
    for statistic in (0, 1e-200, 1e-9, 0.3, 1, 1.7, 1.75, 2, 6, 20, 35, 1e3, 1e20):
        assert compute_p_value(-statistic, freedom) == pytest.approx(2 * distribution.sf(statistic), 1e-8, 1e-300)
    assert compute_p_value(float("inf"), freedom) == 0
