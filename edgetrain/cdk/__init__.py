"""Constructs for the AWS CDK."""
