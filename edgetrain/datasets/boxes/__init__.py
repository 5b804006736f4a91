"""Read images with boxes: COCO, Pascal VOC and YOLO, and what these formats share."""
