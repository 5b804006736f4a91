"""CloudFront: distributions from CloudFormation, served on the cloud's second listener.

Differences from AWS: viewers use plain HTTP and are not redirected, there is one cache and no edge locations,
and responses are compressed with gzip only, because browsers accept Brotli over TLS only.
"""

from localcloud.cloudfront.api import CloudFrontApi
from localcloud.cloudfront.distributions import Distributions
from localcloud.cloudfront.serving import WebApplication

__all__ = ["CloudFrontApi", "Distributions", "WebApplication"]
