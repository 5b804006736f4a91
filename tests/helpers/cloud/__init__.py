"""An embedded cloud with the deployed application, and its users."""
