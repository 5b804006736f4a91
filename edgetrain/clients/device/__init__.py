"""The device client: keep a model up to date, run it on the device, and send back a detector's images for training.

It needs only the core install. It may be interrupted at any moment: files on the disk are complete, or do not exist.
"""
