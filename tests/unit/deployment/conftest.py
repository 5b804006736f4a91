from localcloud.tests.helpers.cloudfront import cloud, site, web

__all__ = ["cloud", "site", "web"]  # fixtures: a web site without sockets
