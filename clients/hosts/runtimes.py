"""Installs the client, the hosts and the applications of one language, for use in TEST_DIR."""

import os
import shlex
import shutil
import subprocess
import tomllib
from pathlib import Path

APPS = Path(__file__).parent / "apps"
CACHED = Path(__file__).parents[2] / "make/cached"

# `make test-hosts` installs only PACKAGES, and `make test-all-hosts` installs both.
PACKAGES = {
    "python": [
        *("django==6.1.*", "gevent==26.*", "gunicorn==27.*", "pyuwsgi==2.0.*"),
        *("opentelemetry-sdk==1.*", "opentelemetry-instrumentation-grpc"),
    ],
    "node": ["express@5"],
}
MORE_PACKAGES = {
    "python": ["celery[redis]==5.*", "fastapi==0.*", "uvicorn==0.*"],
    "node": ["bullmq@6", "ioredis@6", "jest@30", "next@16", "react@19", "react-dom@19"],
}
#: Has the oldest versions that the Python client allows of its dependencies.
OLDEST_FOLDER = "oldest-dependencies"


def install(language, wants_all):
    """Returns the folder with the applications, and the environment in which they run."""
    tests = Path(os.environ["TEST_DIR"])
    folder = tests / "hosts" / (f"{language}-all" if wants_all else language)
    apps, tools = folder / "apps", folder / "host-tools"
    path = [apps / "node_modules/.bin", tools / "bin", os.environ["PATH"]]
    env = {**os.environ, "PATH": os.pathsep.join(map(str, path)), "NEXT_TELEMETRY_DISABLED": "1"}
    env["PYTHONPATH"] = str(folder / "client")
    shutil.copytree(APPS / language, apps, dirs_exist_ok=True)

    def run(*command):
        subprocess.run(command, cwd=apps, env=env, check=True)

    if (folder / "installed").exists():
        return apps, env
    packages = PACKAGES[language] + (MORE_PACKAGES[language] if wants_all else [])
    if language == "python":
        requirements = shlex.join([*dependencies(), *packages])
        run(CACHED, tools, f'python3 -m venv "$out"; "$out/bin/pip" install -q {requirements}')
        wheels = list(tests.glob("python/*.whl"))
        oldest = [dependency.replace(">=", "==") for dependency in dependencies()]
        run("python", "-m", "pip", "install", "-q", "--no-deps", "--target", folder / "client", *wheels)
        run("python", "-m", "pip", "install", "-q", "--no-deps", "--target", OLDEST_FOLDER, *wheels, *oldest)
    else:
        run("npm", "install", "--silent", "--no-audit", *tests.glob("typescript/*.tgz"), *packages)
    (folder / "installed").touch()
    return apps, env


def dependencies() -> list[str]:
    project = tomllib.loads((Path(__file__).parent.parent / "python/pyproject.toml").read_text())["project"]
    return project["dependencies"]
