"""Stores of central training and serving: images, feedback, jobs, endpoints and promotions."""
