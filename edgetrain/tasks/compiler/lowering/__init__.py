"""*Lower* plain convolutional and dense networks: rewrite them, with their gradients, in LiteRT's fast operators.

A layer that can be rewritten is said to have a *fast form*. These are the layers of the built-in tasks, which browsers
train. Other models are differentiated by TensorFlow (`differentiating`).

`rows` divides a model into rows of layers without branches, `walk` chooses a `Block` for each layer, and `network`
joins them with a loss. A block has a forward pass and a backward pass that is written by hand. In the latter, `d` is
the gradient of the loss with respect to the block's output.

LiteRT passes a graph to XNNPACK; operators that XNNPACK does not support run ten times slower and split the graph. It
supports no convolution and no fully connected layer with *computed* filters, and no comparisons, selections or one-hot
encodings at all. So everything is written with supported operators: batched matrix products, slices, pads,
concatenations of up to five parts, sums, maxima and elementwise arithmetic (docs/adr/0002).

Images are stored as [height, width * batch, channels]: a vertical shift is a slice of axis 0, a horizontal one a slice
of axis 1 by `batch`, and every product gets a plain matrix.
"""

from edgetrain.tasks.compiler.lowering.chain import Chain
from edgetrain.tasks.compiler.lowering.rows import NoFastForm, layers_in_order, title_of
from edgetrain.tasks.compiler.lowering.settings import weight_names
from edgetrain.tasks.compiler.lowering.walk import lower

__all__ = ["Chain", "NoFastForm", "layers_in_order", "lower", "title_of", "weight_names"]
