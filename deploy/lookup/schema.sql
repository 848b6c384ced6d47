CREATE TABLE organizations (
  id         TEXT PRIMARY KEY,
  name       TEXT,
  tier       TEXT NOT NULL,
  status     TEXT NOT NULL DEFAULT 'active',
  created_at TEXT NOT NULL DEFAULT CURRENT_TIMESTAMP  -- in UTC; monthly quotas reset on this day of the month
);
CREATE TABLE api_keys (
  sha256          TEXT PRIMARY KEY,  -- the SHA-256 of the API key, in lowercase hex
  name            TEXT,
  tier            TEXT,  -- recommended: NULL, so that the key has only its organization's limits
  status          TEXT NOT NULL DEFAULT 'active',
  created_at      TEXT NOT NULL DEFAULT CURRENT_TIMESTAMP,
  organization_id TEXT REFERENCES organizations,
  CHECK (tier IS NOT NULL OR organization_id IS NOT NULL)
);
PRAGMA journal_mode = WAL;  -- lets lookups and writes run without blocking each other
