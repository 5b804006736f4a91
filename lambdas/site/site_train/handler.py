"""A function of a site: `edgetrain.clients.site.worker`."""

from edgetrain.deployment.handlers.site_entry import serve_worker

handler = serve_worker()
