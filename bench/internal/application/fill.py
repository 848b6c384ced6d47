"""Creates the customers' database: python3 fill.py DATABASE SCHEMA KEYS KEYS_PER_ORGANIZATION."""

import hashlib
import sqlite3
import sys
from pathlib import Path

database, schema = sys.argv[1:3]
keys, size = map(int, sys.argv[3:])
rows = ((hashlib.sha256(b"sk_live_%016x" % n).hexdigest(), f"Customer {n}", f"org_{n // size}") for n in range(keys))

db = sqlite3.connect(database)
db.execute("PRAGMA cache_size = -500000")  # in KiB; the index of organizations is written in random order
db.execute("PRAGMA temp_store = MEMORY")  # for the triggers
db.executescript(Path(schema).read_text())
db.executemany(
    "INSERT INTO organizations (id, name, tier) VALUES (?, ?, 'company')",
    ((f"org_{n}", f"Company {n}") for n in range(keys // size)),
)
db.executemany("INSERT INTO api_keys (sha256, name, tier, organization_id) VALUES (?, ?, 'basic', ?)", sorted(rows))
db.commit()
db.close()
