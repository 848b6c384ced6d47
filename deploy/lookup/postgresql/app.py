"""Serves Sluice's key lookups and feed of changes from PostgreSQL.

Usage: python3 app.py DATABASE_URL TOKEN_FILE PORT

It needs psycopg 3.3 or later, and reads lookup.sql and changes.sql from its own folder.
"""

import hmac
import json
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

import psycopg

LOOKUP = Path(__file__).with_name("lookup.sql").read_bytes()
CHANGES = Path(__file__).with_name("changes.sql").read_bytes()


class Handler(BaseHTTPRequestHandler):
    """Serves one HTTP connection, which Sluice keeps open, with one database connection."""

    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    db: psycopg.Connection | None = None

    def do_POST(self) -> None:
        if not self.authorized():
            return self.send_error(401)
        try:
            request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            if self.path == "/sluice/keys":
                (body,) = self.query(LOOKUP, request["sha256"])
                self.respond(200, body)
            elif self.path == "/sluice/changes":
                status, body = self.query(CHANGES, request["since"])
                self.respond(status, body)
            else:
                self.send_error(404)
        except KeyError, TypeError, ValueError:
            self.send_error(400)
        except psycopg.Error as error:
            # An empty result would tell Sluice that the keys don't exist. send_error also closes the
            # HTTP connection, so Sluice's next request gets a new database connection.
            self.log_error("database error: %s", error)
            self.send_error(500)

    def authorized(self) -> bool:
        sent = self.headers.get("Authorization", "").encode()
        tokens = Path(token_file).read_text().split()  # list two tokens while you rotate them
        return any(hmac.compare_digest(sent, f"Bearer {token}".encode()) for token in tokens)

    def query(self, sql: bytes, parameter: object) -> tuple[Any, ...]:
        if self.db is None:
            # Prepared statements don't work through PgBouncer in transaction mode, unless it tracks them.
            self.db = psycopg.connect(database_url, autocommit=True, connect_timeout=5, prepare_threshold=None)
        with psycopg.RawCursor(self.db) as cursor:  # accepts PostgreSQL's own placeholders, such as $1
            return cursor.execute(sql, [parameter]).fetchall()[0]

    def respond(self, status: int, body: str) -> None:
        data = body.encode()
        self.send_response_only(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)

    def finish(self) -> None:
        if self.db is not None:
            self.db.close()
        super().finish()


if len(sys.argv) != 4:
    sys.exit(__doc__)
database_url, token_file, port = sys.argv[1:]
ThreadingHTTPServer(("127.0.0.1", int(port)), Handler).serve_forever()
