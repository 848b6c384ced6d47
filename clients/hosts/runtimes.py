"""Installs the client, the hosts and the applications of one language, all in TEST_DIR."""

import os
import shutil
import subprocess
import sys
import tomllib
from pathlib import Path

APPS = Path(__file__).parent / "apps"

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
    apps, tools = folder / "apps", folder / "tools"
    path = [apps / "node_modules/.bin", tools / "bin", os.environ["PATH"]]
    env = {**os.environ, "PATH": os.pathsep.join(map(str, path)), "NEXT_TELEMETRY_DISABLED": "1"}
    shutil.copytree(APPS / language, apps, dirs_exist_ok=True)

    def run(*command):
        subprocess.run(command, cwd=apps, env=env, check=True)

    if (folder / "installed").exists():
        return apps, env
    packages = PACKAGES[language] + (MORE_PACKAGES[language] if wants_all else [])
    if language == "python":
        run(sys.executable, "-m", "venv", tools)
        run("python", "-m", "pip", "install", "-q", *tests.glob("python/*.whl"), *packages)
        run("python", "-m", "pip", "install", "-q", "--no-deps", "--target", OLDEST_FOLDER, *oldest_dependencies())
    else:
        run("npm", "install", "--silent", "--no-audit", *tests.glob("typescript/*.tgz"), *packages)
    (folder / "installed").touch()
    return apps, env


def oldest_dependencies():
    project = tomllib.loads((Path(__file__).parent.parent / "python/pyproject.toml").read_text())["project"]
    return [dependency.replace(">=", "==") for dependency in project["dependencies"]]
