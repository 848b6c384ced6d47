-- Running this file again is safe, and adds the feed of changes to a database that has only the first two tables.
CREATE TABLE IF NOT EXISTS organizations (
  id         TEXT PRIMARY KEY,
  name       TEXT,
  tier       TEXT NOT NULL,
  status     TEXT NOT NULL DEFAULT 'active',
  created_at TEXT NOT NULL DEFAULT CURRENT_TIMESTAMP  -- in UTC; monthly quotas reset on this day of the month
) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS api_keys (
  sha256          TEXT PRIMARY KEY,  -- the SHA-256 of the API key, in lowercase hex
  name            TEXT,
  tier            TEXT,  -- recommended: NULL, so that the key has only its organization's limits
  status          TEXT NOT NULL DEFAULT 'active',
  created_at      TEXT NOT NULL DEFAULT CURRENT_TIMESTAMP,
  organization_id TEXT REFERENCES organizations,
  CHECK (tier IS NOT NULL OR organization_id IS NOT NULL)
) WITHOUT ROWID;
PRAGMA journal_mode = WAL;  -- lets lookups and writes run without blocking each other

-- The rest is for the feed of changes. SQLite has one writer at a time, so ids are in commit order.
-- Delete old changes from time to time:
--   DELETE FROM key_changes WHERE changed_at < datetime('now', '-1 day');
BEGIN;
CREATE TABLE IF NOT EXISTS key_changes (
  id         INTEGER PRIMARY KEY,
  sha256     TEXT,
  -- A cursor is an id and its tag. Another database, or this one after a restore, has the same ids with other tags.
  tag        INTEGER NOT NULL DEFAULT (random()),
  changed_at TEXT NOT NULL DEFAULT CURRENT_TIMESTAMP
);
CREATE INDEX IF NOT EXISTS api_keys_by_organization ON api_keys (organization_id);

-- The newest row is the current cursor, so the table is never empty.
INSERT INTO key_changes (sha256) SELECT NULL WHERE NOT EXISTS (SELECT * FROM key_changes);
CREATE TRIGGER IF NOT EXISTS keep_newest_change BEFORE DELETE ON key_changes
WHEN old.id = (SELECT max(id) FROM key_changes) BEGIN
  SELECT RAISE(IGNORE);
END;

CREATE TRIGGER IF NOT EXISTS key_inserted AFTER INSERT ON api_keys BEGIN
  INSERT INTO key_changes (sha256) VALUES (new.sha256);
END;
CREATE TRIGGER IF NOT EXISTS key_updated AFTER UPDATE ON api_keys BEGIN
  INSERT INTO key_changes (sha256) SELECT old.sha256 UNION SELECT new.sha256;
END;
CREATE TRIGGER IF NOT EXISTS key_deleted AFTER DELETE ON api_keys BEGIN
  INSERT INTO key_changes (sha256) VALUES (old.sha256);
END;
CREATE TRIGGER IF NOT EXISTS organization_inserted AFTER INSERT ON organizations BEGIN
  INSERT INTO key_changes (sha256) SELECT sha256 FROM api_keys WHERE organization_id = new.id;
END;
CREATE TRIGGER IF NOT EXISTS organization_updated AFTER UPDATE ON organizations BEGIN
  INSERT INTO key_changes (sha256) SELECT sha256 FROM api_keys WHERE organization_id IN (old.id, new.id);
END;
CREATE TRIGGER IF NOT EXISTS organization_deleted AFTER DELETE ON organizations BEGIN
  INSERT INTO key_changes (sha256) SELECT sha256 FROM api_keys WHERE organization_id = old.id;
END;
COMMIT;
