"""The device client: keep a detector up to date, run it on the device, and send back pictures for training.

It needs only the core install. It may be interrupted at any moment: files on the disk are complete, or do not exist.
"""
