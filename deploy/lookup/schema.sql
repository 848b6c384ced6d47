CREATE TABLE organizations (
  id         TEXT PRIMARY KEY,
  name       TEXT,
  tier       TEXT NOT NULL,
  status     TEXT NOT NULL DEFAULT 'active',
  created_at TEXT NOT NULL DEFAULT CURRENT_TIMESTAMP  -- in UTC; its day is the billing day
);
CREATE TABLE api_keys (
  sha256          TEXT PRIMARY KEY,  -- of the key, in lower-case hex
  name            TEXT,
  tier            TEXT NOT NULL,
  status          TEXT NOT NULL DEFAULT 'active',
  created_at      TEXT NOT NULL DEFAULT CURRENT_TIMESTAMP,
  organization_id TEXT REFERENCES organizations
);
PRAGMA journal_mode = WAL;  -- so that lookups and writes don't block each other
