"""What runs where the data are: devices and sites."""
