"""A function of a site: `edgetrain.clients.site.wake`."""

from edgetrain.deployment.handlers.site_entry import serve_wake

handler = serve_wake()
