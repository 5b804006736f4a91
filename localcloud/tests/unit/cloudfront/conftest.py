"""A cloud with S3, CloudFormation and CloudFront, called without a socket: a site with an API, and its viewers."""

from localcloud.tests.helpers.cloudfront import cloud, site, web

__all__ = ["cloud", "site", "web"]  # fixtures
