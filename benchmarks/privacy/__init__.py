"""What differential privacy and secure aggregation cost."""
