"""`Deployment.models`, and the functions that predict with, evaluate and export a saved model."""
