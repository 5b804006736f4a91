labels = ["brick", "coins", "fur", "grass", "gravel", "moon", "petals", "print", "stars", "tissue"]


def model():
    import keras_hub
    from keras import Sequential, layers

    backbone = keras_hub.models.Backbone.from_preset("hf://timm/resnet18.a1_in1k")
    backbone.trainable = False
    scale = layers.Rescaling(1 / 58, offset=-2.1)  # from pixels to the range that this network was trained on
    pool = layers.GlobalAveragePooling2D()
    return Sequential([layers.Input((96, 96, 3)), scale, backbone, pool, layers.Dense(len(labels))])
