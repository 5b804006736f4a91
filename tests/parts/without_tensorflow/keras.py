"""Takes Keras's place in the logic parts. The import fails."""

import tensorflow  # noqa: F401
