"""Serves Sluice's key lookups and feed of changes from SQLite: python3 app.py DATABASE TOKEN_FILE PORT."""

import hmac
import json
import sqlite3
import sys
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

LOOKUP = """SELECT json_group_object(k.sha256, json_object(
  'tier', k.tier, 'name', k.name, 'status', k.status, 'renews_on', strftime('%d', k.created_at),
  'organization', json_object('id', o.id, 'tier', o.tier, 'name', o.name, 'status', o.status,
    'renews_on', strftime('%d', o.created_at), 'quota', json((SELECT quota FROM current_quotas WHERE id = o.id)))))
FROM api_keys k LEFT JOIN organizations o ON o.id = k.organization_id
WHERE k.sha256 IN (SELECT value FROM json_each(?))
  AND (k.organization_id IS NULL OR o.id IS NOT NULL)  -- a deleted organization's keys count as deleted
"""
NO_QUOTAS = "ATTACH ':memory:' AS spare; CREATE TABLE spare.current_quotas (id, quota)"  # used if the schema has none
CHANGES = "SELECT id || ':' || tag, sha256 FROM key_changes "
database, token_file, port = sys.argv[1:]


def lookup(db: sqlite3.Connection, hashes: list[str]) -> str:
    return str(db.execute(LOOKUP, [json.dumps(hashes)]).fetchone()[0])


def changes(db: sqlite3.Connection, since: str) -> tuple[int, str]:
    if since == "":
        return 200, json.dumps({"keys": {}, "cursor": db.execute(CHANGES + "ORDER BY id DESC").fetchone()[0]})
    rows = db.execute(CHANGES + "WHERE id >= ? ORDER BY id LIMIT 20000", [since.partition(":")[0]])
    if (cursor := next(rows, [None])[0]) != since:  # the cursor's row has been deleted, or was never in this database
        return 410, '{"error": "the cursor has expired"}'
    keys: dict[str, object] = {}
    for position, sha256 in rows:
        cursor, keys[sha256] = position, None  # stays null if the key has been deleted
        if len(keys) == 1000:
            break
    return 200, json.dumps({"keys": keys | json.loads(lookup(db, list(keys))), "cursor": cursor})


class Handler(BaseHTTPRequestHandler):
    protocol_version, disable_nagle_algorithm = "HTTP/1.1", True  # keep connections open

    def handle(self) -> None:  # a connection for each request would be slower, and would briefly lock out writers
        with closing(sqlite3.connect(database)) as self.db:
            self.db.executescript("PRAGMA mmap_size = 2000000000;" + NO_QUOTAS)
            super().handle()

    def do_POST(self) -> None:
        tokens = [f"Bearer {token}".encode() for token in Path(token_file).read_text().split()]
        if not any(hmac.compare_digest(self.headers.get("Authorization", "").encode(), t) for t in tokens):
            return self.send_error(401)
        request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        try:
            if "since" in request:
                status, body = changes(self.db, str(request["since"]))
            else:
                status, body = 200, '{"keys":' + lookup(self.db, request["sha256"]) + "}"
        except sqlite3.Error as error:  # "no such table: key_changes" means that schema.sql must be run again
            return self.send_error(500, str(error))
        self.send_response_only(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body.encode())))
        self.end_headers()
        self.wfile.write(body.encode())


ThreadingHTTPServer(("127.0.0.1", int(port)), Handler).serve_forever()
