"""Convert plain convolutional and dense networks into small programs for LiteRT: one class for each kind of layer,
forward and backward.

These are the layers of the built-in tasks, whose programs keep their bytes and which browsers train.
Other models are differentiated by TensorFlow, which is about as fast in LiteRT.

LiteRT passes a graph to XNNPACK; operators that XNNPACK does not support run ten times slower and split the graph.
It supports no convolution and no fully connected layer with *computed* filters, and no comparisons,
selections or one-hot encodings at all. So everything is written with supported operators: batched matrix products,
slices, pads, concatenations of up to five parts, sums, maxima and elementwise arithmetic (docs/adr/0002).

Images are stored as [height, width * batch, channels]: a vertical shift is a slice of axis 0,
a horizontal one a slice of axis 1 by `batch`, and every product gets a plain matrix.
"""

from edgetrain.tasks.compiler.lowering.chain import Chain
from edgetrain.tasks.compiler.lowering.rows import NoFastForm, layers_in_order, title_of
from edgetrain.tasks.compiler.lowering.settings import weight_names
from edgetrain.tasks.compiler.lowering.walk import lower

__all__ = ["Chain", "NoFastForm", "layers_in_order", "lower", "title_of", "weight_names"]
