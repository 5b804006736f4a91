"""A cloud on this machine that runs serverless CDK applications: moto, and the services that moto lacks.

`cloud.py` connects the services, and is the place to start reading. `front.py` routes each request to one of them.
`process.py` starts and stops the cloud's process, and `deployment.py` deploys an application into it.
"""
