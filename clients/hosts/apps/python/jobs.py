"""Celery tasks. As a program, this is the web server that submits them."""

import os
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from celery import Celery
from common import OPTIONS, TTL, has_ended
from sluice import LimitReached, SyncSluice

REDIS = f"redis://127.0.0.1:{os.environ['REDIS_PORT']}"
app = Celery("jobs", broker=REDIS, backend=REDIS)
app.conf.update(result_serializer="pickle", result_accept_content=["pickle"], worker_prefetch_multiplier=1)

limiter = SyncSluice(os.environ["SLUICE"], **OPTIONS)
limiter.ready()


@app.task(name="/check", throws=(LimitReached,))
def check(key: str) -> None:
    limiter.require(key)


@app.task(name="/run", throws=(LimitReached,))
def run(key: str) -> None:
    with limiter.run(key, ttl=TTL):
        while not has_ended(key):
            time.sleep(0.02)


class Front(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        try:
            app.tasks[self.path].delay(self.headers["X-Api-Key"]).get()
            self.send_response(200)
        except LimitReached as denial:
            self.send_response(500 if denial.decision.allowed else 429)
        self.end_headers()


if __name__ == "__main__":
    ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Front).serve_forever()
