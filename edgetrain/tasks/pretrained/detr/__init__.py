"""DETR, a pretrained detector of COCO's 80 classes, converted to LiteRT without PyTorch or TensorFlow.

N. Carion et al.: "End-to-End Object Detection with Transformers" (ECCV 2020).
"""
