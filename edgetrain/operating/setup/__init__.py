"""Fill a new deployment with the web app, the sample and the pretrained detectors."""
