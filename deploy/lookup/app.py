"""Serves Sluice's key lookups from SQLite: python3 app.py DATABASE TOKEN_FILE PORT."""

import hmac
import json
import sqlite3
import sys
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

QUERY = """
SELECT json_object('keys', json_group_object(k.sha256, json_object(
  'tier', k.tier, 'name', k.name, 'status', k.status, 'renews_on', strftime('%d', k.created_at),
  'organization', json_object('id', o.id, 'tier', o.tier, 'name', o.name, 'status', o.status,
    'renews_on', strftime('%d', o.created_at)))))
FROM api_keys k LEFT JOIN organizations o ON o.id = k.organization_id
WHERE k.sha256 IN (SELECT value FROM json_each(?))
"""
database, token_file, port = sys.argv[1:]


class Lookup(BaseHTTPRequestHandler):
    protocol_version, disable_nagle_algorithm = "HTTP/1.1", True  # keep connections open

    def do_POST(self) -> None:
        tokens = [f"Bearer {token}".encode() for token in Path(token_file).read_text().split()]
        if not any(hmac.compare_digest(self.headers.get("Authorization", "").encode(), t) for t in tokens):
            return self.send_error(401)
        hashes = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["sha256"]
        with closing(sqlite3.connect(database)) as db:
            body = db.execute(QUERY, [json.dumps(hashes)]).fetchone()[0].encode()
        self.send_response_only(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


ThreadingHTTPServer(("127.0.0.1", int(port)), Lookup).serve_forever()
