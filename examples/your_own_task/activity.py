from edgetrain.contracts import ClientSettings

labels = ("rest", "walk", "run")
client = ClientSettings(epochs=5, batch_size=10, learning_rate=0.2, clip_norm=0.5)


def model():
    from keras import Sequential, layers

    return Sequential(
        [
            layers.Input((50, 3)),
            layers.Conv1D(16, 5, activation="relu"),
            layers.MaxPooling1D(2),
            layers.Conv1D(32, 5, activation="relu"),
            layers.GlobalAveragePooling1D(),
            layers.Dense(3),
        ]
    )
