"""The environment variables of a function process: Lambda's, the function's own, and the cloud's endpoint.

The embedded cloud runs each instance of a Lambda function as a process on this machine, and `process.py` calls
`environment` when it starts one. The `Runtime` is the virtual environment that stands for Lambda's managed Python.
"""

import os
import sysconfig
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from localcloud import limits
from localcloud.functions.bootstrap import STORAGE_MB
from localcloud.functions.interface import Credentials, FunctionConfiguration
from localcloud.functions.runtime import Runtime

#: Numerical libraries start a thread for each core, but a function has only a share of them.
THREAD_VARIABLES: Final = ("OMP_NUM_THREADS", "OPENBLAS_NUM_THREADS", "MKL_NUM_THREADS")


def environment(
    configuration: FunctionConfiguration,
    *,
    credentials: Credentials,
    runtime: Runtime,
    task: Path,
    opt: Path,
    scratch: Path,
    runtime_api: str,
    log_stream: str,
    region: str,
    endpoint_url: str,
) -> dict[str, str]:
    """Return all variables of a function process. The cloud's own environment is not passed on.

    `task`, `opt` and `scratch` correspond to /var/task, /opt and /tmp in Lambda.
    `runtime_api` is the host and port from which the process fetches its invocations. `endpoint_url` is the embedded
    cloud's, to which boto3 then sends all calls with the `credentials` of the function's role.

    Later entries win. So, as in Lambda, a function can override some variables, and cannot set reserved ones.
    """
    return {
        **_defaults(runtime, task, opt),
        **_local_variables(configuration, scratch, endpoint_url),
        **configuration.environment,
        **_reserved(configuration, runtime, task, runtime_api, log_stream, region),
        "AWS_ACCESS_KEY_ID": credentials.access_key_id,
        "AWS_SECRET_ACCESS_KEY": credentials.secret_access_key,
        "AWS_SESSION_TOKEN": credentials.session_token,
    }


def _defaults(runtime: Runtime, task: Path, opt: Path) -> dict[str, str]:
    """Return Lambda's variables that a function can override."""
    return {
        "LANG": "en_US.UTF-8",
        "TZ": ":UTC",
        "PATH": os.pathsep.join([str(runtime.python.parent), "/usr/local/bin", "/usr/bin", "/bin", str(opt / "bin")]),
        "LD_LIBRARY_PATH": os.pathsep.join([*_python_libraries(), str(task), str(task / "lib"), str(opt / "lib")]),
        "AWS_XRAY_CONTEXT_MISSING": "LOG_ERROR",
        "AWS_XRAY_DAEMON_ADDRESS": "127.0.0.1:2000",
    }


def _local_variables(configuration: FunctionConfiguration, scratch: Path, endpoint_url: str) -> dict[str, str]:
    """Return the variables that only the embedded cloud sets: its endpoint, and a function's share of this machine."""
    # On AWS, 1,769 MB of memory correspond to one vCPU, and numerical libraries see no more cores than that.
    # Two processes with one thread each are faster than one with two threads, so the number is rounded down.
    threads = max(1, min(configuration.memory_mb // limits.LAMBDA_VCPU_MB, os.cpu_count() or 1))
    return {
        "AWS_ENDPOINT_URL": endpoint_url,
        "TMPDIR": str(scratch),
        # `bootstrap.py` reads this variable, and imitates the size limit of /tmp.
        STORAGE_MB: str(configuration.storage_mb),
        **dict.fromkeys(THREAD_VARIABLES, str(threads)),
    }


def _reserved(
    configuration: FunctionConfiguration, runtime: Runtime, task: Path, runtime_api: str, log_stream: str, region: str
) -> Mapping[str, str]:
    """Return Lambda's reserved variables. The runtime client sets `_X_AMZN_TRACE_ID` for each invocation."""
    return {
        "_HANDLER": configuration.handler,
        "AWS_REGION": region,
        "AWS_DEFAULT_REGION": region,
        "AWS_EXECUTION_ENV": f"AWS_Lambda_{configuration.runtime}",
        "AWS_LAMBDA_FUNCTION_NAME": configuration.name,
        "AWS_LAMBDA_FUNCTION_VERSION": configuration.version,
        "AWS_LAMBDA_FUNCTION_MEMORY_SIZE": str(configuration.memory_mb),
        "AWS_LAMBDA_INITIALIZATION_TYPE": "on-demand",
        "AWS_LAMBDA_LOG_GROUP_NAME": configuration.log_group,
        "AWS_LAMBDA_LOG_STREAM_NAME": log_stream,
        "AWS_LAMBDA_RUNTIME_API": runtime_api,
        "LAMBDA_TASK_ROOT": str(task),
        "LAMBDA_RUNTIME_DIR": str(runtime.packages),
    }


def _python_libraries() -> list[str]:
    """Return the folder of the interpreter's shared library, if it has one (/var/lang/lib in Lambda)."""
    return [str(sysconfig.get_config_var("LIBDIR"))] if sysconfig.get_config_var("Py_ENABLE_SHARED") else []
