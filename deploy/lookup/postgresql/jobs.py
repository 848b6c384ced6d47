"""A sample API with background jobs, which runs behind a gateway that enforces Sluice's limits.

Usage: python3 jobs.py NODE_HTTP_ADDRESS PORT

GET /hello is an ordinary request. POST /jobs?seconds=N starts a job that works for N seconds.
"""

import json
import logging
import sys
import threading
import time
from contextlib import closing
from http.client import HTTPConnection, HTTPException
from typing import Any
from urllib.parse import parse_qs
from wsgiref.simple_server import make_server
from wsgiref.types import StartResponse, WSGIEnvironment

TTL_SECONDS = 60  # how long a slot stays taken if this process dies
LEASE_GONE = (5, 9)  # the error codes NOT_FOUND and FAILED_PRECONDITION


def call_node(path: str, request: object) -> Any:
    """Returns the node's JSON response, or None if the call fails."""
    headers = {"Content-Type": "application/json"}  # add X-Sluice-Token if the node has --http-token-file
    try:
        with closing(HTTPConnection(node_address, timeout=10)) as connection:
            connection.request("POST", path, json.dumps(request), headers)
            response = connection.getresponse()
            if response.status == 200:
                return json.load(response)
            logging.warning("%s returned %d", path, response.status)
    except (OSError, HTTPException) as error:
        logging.warning("%s failed: %s", path, error)
    return None


class Lease:
    """A job's hold on one of the customer's concurrency slots."""

    def __init__(self, lease_id: str) -> None:
        self.id = lease_id
        self.expires_at = time.monotonic() + TTL_SECONDS  # the gateway's default TTL is the same

    def renew(self) -> bool:
        """Extends the lease, and returns whether the job still has its slot."""
        sent_at = time.monotonic()
        response = call_node("/v1/renew", {"leases": [{"lease_id": self.id, "ttl_ms": TTL_SECONDS * 1000}]})
        if response is not None:
            result = response["results"][0]
            if "error" not in result:
                self.expires_at = sent_at + result["expires_in_ms"] / 1000
            elif result["error"]["code"] in LEASE_GONE:
                return False
        # After any other failure, such as a node that is restarting, the last renewal still holds.
        return time.monotonic() < self.expires_at

    def release(self) -> None:
        """Frees the slot. If the call fails, the slot becomes free when the lease expires."""
        call_node("/v1/release", {"lease_id": self.id})


def run_job(lease: Lease, seconds: int) -> None:
    try:
        for _ in range(seconds):
            # Sluice never stops a job. Without its lease, this job would exceed the customer's limit.
            if not lease.renew():
                logging.warning("job stopped: its lease is gone")
                return
            time.sleep(1)  # one step of real work, which must take much less time than the TTL
    finally:
        lease.release()
    logging.info("job finished")


def handle(request: WSGIEnvironment) -> tuple[str, str]:
    route = request["REQUEST_METHOD"], request["PATH_INFO"]
    lease_id = request.get("HTTP_X_RATELIMIT_LEASE")
    seconds = parse_qs(request["QUERY_STRING"]).get("seconds", [""])[0]
    if route == ("GET", "/hello"):
        response = "200 OK", "Hello."
    elif route != ("POST", "/jobs"):
        response = "404 Not Found", "No such endpoint."
    elif not seconds.isdecimal() or len(seconds) > 4:
        response = "400 Bad Request", "The parameter seconds must be a number from 0 to 9999."
    elif not lease_id:  # a gateway that fails open forwards requests without a lease
        response = "503 Service Unavailable", "Jobs can't be started right now."
    else:
        threading.Thread(target=run_job, args=(Lease(lease_id), int(seconds)), daemon=True).start()
        return "202 Accepted", "The job has started."
    if lease_id:  # the gateway takes a slot before it knows whether the request is valid
        Lease(lease_id).release()
    return response


def application(request: WSGIEnvironment, start_response: StartResponse) -> list[bytes]:
    status, message = handle(request)
    start_response(status, [("Content-Type", "application/json")])
    return [json.dumps({"message": message}).encode() + b"\n"]


if len(sys.argv) != 3:
    sys.exit(__doc__)
node_address, port = sys.argv[1:]
logging.basicConfig(level=logging.INFO, format="%(asctime)s %(message)s")
make_server("127.0.0.1", int(port), application).serve_forever()
