"""Train and serve a Keras model in the stack of app.py (docs/deploying.md#the-cdk-construct)."""

import keras
from sklearn.datasets import load_digits

import edgetrain

x, y = load_digits(return_X_y=True)
keras.utils.set_random_seed(0)
model = keras.Sequential([keras.Input((64,)), keras.layers.Dense(32, "relu"), keras.layers.Dense(10)])

deployment = edgetrain.connect(stack="Shop")
deployment.import_data(model, name="mine", data=edgetrain.partition(x / 16, y, clients=3, method="iid"))
result = deployment.federate("mine", rounds=3, epochs=5).wait()
print(f"accuracy {result.history['accuracy'][-1]:.2f}")

deployment.models.promote("mine")
print("the first digits are", *deployment.predict("mine", x[:2] / 16).values.argmax(axis=1))
