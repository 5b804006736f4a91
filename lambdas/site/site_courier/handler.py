"""A function of a site: `edgetrain.clients.site.courier`."""

from edgetrain.deployment.handlers.site_entry import serve_courier

handler = serve_courier()
