"""Installs a version of Python or Node.js with the client, the hosts and the applications, all in TEST_DIR."""

import os
import shutil
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

APPS = Path(__file__).parent / "apps"


@dataclass(frozen=True)
class Runtime:
    language: str
    #: A package of conda-forge. Empty: the version that this machine has.
    version: str = ""
    #: The packages that aren't simply the newest ones.
    pins: tuple[str, ...] = ()

    def __str__(self):
        return self.version.replace("=", "") or self.language


# The first two are for `make test-hosts`, and the others for `make test-all-hosts`.
RUNTIMES = [
    Runtime("python"),
    Runtime("node"),
    Runtime("python", "python=3.10", ("grpcio==1.64.*", "protobuf==5.29.*")),
    Runtime("python", "python=3.15"),
    Runtime("node", "nodejs=18", ("@grpc/grpc-js@1.14.0", "next@15")),
    Runtime("node", "nodejs=26", ("next@16",)),
]

PYTHON_PACKAGES = ["django==5.2.*", "gevent==26.*", "gunicorn==27.*", "pyuwsgi==2.0.*"]
PYTHON_PACKAGES += ["opentelemetry-sdk==1.*", "opentelemetry-instrumentation-grpc"]
MORE_PYTHON_PACKAGES = ["celery[redis]==5.*", "fastapi==0.*", "uvicorn==0.*"]
# The oldest grpcio that the client allows, or else an old one that has a wheel for this Python.
OLD_GRPCIO = ["grpcio==1.64.*; python_version < '3.13'"]
OLD_GRPCIO += ["grpcio==1.76.*; python_version >= '3.13' and python_version < '3.15'"]
OLD_GRPCIO_FOLDER = "old-grpcio"
NODE_PACKAGES = ["express@5"]
MORE_NODE_PACKAGES = ["bullmq@6", "ioredis@5", "jest@30", "react@19", "react-dom@19"]


def install(runtime):
    """Returns the folder with the applications, and the environment in which they run."""
    tests = Path(os.environ["TEST_DIR"])
    folder = tests / "hosts" / str(runtime)
    apps, tools = folder / "apps", folder / "tools"
    path = [apps / "node_modules/.bin", tools / "bin", os.environ["PATH"]]
    env = {**os.environ, "PATH": os.pathsep.join(map(str, path)), "NEXT_TELEMETRY_DISABLED": "1"}
    shutil.copytree(APPS / runtime.language, apps, dirs_exist_ok=True)

    def run(*command):
        subprocess.run(command, cwd=apps, env=env, check=True)

    if (folder / "installed").exists():
        return apps, env
    if runtime.version:
        assert shutil.which("micromamba"), f"install micromamba, which is needed to get {runtime.version}"
        run("micromamba", "create", "-qy", "-p", tools, "-c", "conda-forge", runtime.version)
    elif runtime.language == "python":
        run(sys.executable, "-m", "venv", tools)
    if runtime.language == "python":
        packages = PYTHON_PACKAGES + (MORE_PYTHON_PACKAGES if runtime.version else [])
        run("python", "-m", "pip", "install", "-q", *tests.glob("python/*.whl"), *packages, *runtime.pins)
        run("python", "-m", "pip", "install", "-q", "--no-deps", "--target", OLD_GRPCIO_FOLDER, *OLD_GRPCIO)
    else:
        packages = NODE_PACKAGES + (MORE_NODE_PACKAGES if runtime.version else [])
        run("npm", "install", "--silent", "--no-audit", *tests.glob("typescript/*.tgz"), *packages, *runtime.pins)
    (folder / "installed").touch()
    return apps, env
