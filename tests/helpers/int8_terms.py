"""The terms of a round whose updates have the format int8."""

from edgetrain.contracts import ClientSettings
from tools.golden_training import golden_terms

TERMS = golden_terms(1, ClientSettings(), 0).model_copy(update={"update_format": "int8"})
