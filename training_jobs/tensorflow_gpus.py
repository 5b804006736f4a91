"""List the GPUs of a central training.

A site's container image has no TensorFlow, so this is not in `training_jobs.gpus`.
"""

from training_jobs.gpus import NoGpu, list_driver_gpus


def list_tensorflow_gpus() -> list[str]:
    """Return the GPUs that TensorFlow can use. Raise `NoGpu` if there are none."""
    import tensorflow as tf

    if devices := tf.config.list_physical_devices("GPU"):
        return [tf.config.experimental.get_device_details(one).get("device_name", one.name) for one in devices]
    of_driver = "; ".join(list_driver_gpus())
    cause = "it cannot load the driver or one of NVIDIA's libraries"
    if not tf.test.is_built_with_cuda():
        cause = "it is built for processors only"
    raise NoGpu(f"TensorFlow finds none, because {cause} (the driver has {of_driver})")
