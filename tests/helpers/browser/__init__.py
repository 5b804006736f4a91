"""Page objects, and the web app that a browser opens."""
