"""Read images from folders of classes."""
