from keras import Sequential, layers

from edgetrain import backbones

labels = (
    "alpha beta gamma delta epsilon zeta eta theta iota kappa lambda mu "
    "nu xi omicron pi rho sigma tau upsilon phi chi psi omega"
).split()


def model():
    backbone = backbones.letters()
    return Sequential([layers.Input((28, 28, 1)), layers.Rescaling(1 / 255), backbone, layers.Dense(len(labels))])
