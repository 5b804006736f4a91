"""Serve the web app, and the services that it needs, to devices on the same network, over HTTPS.

The cloud itself only listens on the loopback interface, where every client is an administrator.
This package forwards requests with tokens or presigned URLs, and no others.
"""
