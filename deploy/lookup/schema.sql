-- Customers and a feed of their changes, for SQLite and app.py. For PostgreSQL, use postgresql/schema.sql.
-- Running this file again is safe, and upgrades a database that was created with an earlier version.
-- To restore a backup of the database, use sqlite3's .restore command, or stop app.py first.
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

-- Monthly limits that replace the tier's, such as '{"requests": 150000, "tokens": 9000000}'. The limits in
-- temporary_quota win over those in quota, until temporary_quota_ends_at (in UTC). They have their own table
-- because SQLite has no ADD COLUMN IF NOT EXISTS. Change them with UPDATE on the view organization_quotas.
--
-- Reaching the end time changes no row, so the feed doesn't report it, and Sluice notices it up to ttl
-- later. To end quotas sooner with a long ttl, run this statement regularly:
--   UPDATE organization_quotas SET temporary_quota = NULL
--   WHERE temporary_quota IS NOT NULL AND datetime(temporary_quota_ends_at) <= CURRENT_TIMESTAMP;
CREATE TABLE IF NOT EXISTS quotas (
  organization_id         TEXT PRIMARY KEY,
  quota                   TEXT CHECK (json_type(quota) = 'object'),
  temporary_quota         TEXT CHECK (json_type(temporary_quota) = 'object'),
  temporary_quota_ends_at TEXT,
  CONSTRAINT temporary_quota_needs_an_end CHECK (temporary_quota IS NULL OR datetime(temporary_quota_ends_at) IS NOT NULL)
) WITHOUT ROWID;
CREATE VIEW IF NOT EXISTS organization_quotas AS
SELECT id, q.quota, q.temporary_quota, q.temporary_quota_ends_at FROM organizations LEFT JOIN quotas q ON q.organization_id = id;
CREATE TRIGGER IF NOT EXISTS set_quota INSTEAD OF UPDATE ON organization_quotas BEGIN
  REPLACE INTO quotas VALUES (old.id, new.quota, new.temporary_quota, datetime(new.temporary_quota_ends_at));
END;
CREATE TRIGGER IF NOT EXISTS move_quota AFTER UPDATE OF id ON organizations BEGIN
  UPDATE quotas SET organization_id = new.id WHERE organization_id = old.id;
END;
CREATE TRIGGER IF NOT EXISTS delete_quota AFTER DELETE ON organizations BEGIN
  DELETE FROM quotas WHERE organization_id = old.id;
END;

-- A quota is a total for the plan that it was granted on. It could cap a larger plan, or outlast a
-- downgrade. So a change of tier ends it. ended_quotas keeps what the column quota had.
CREATE TABLE IF NOT EXISTS ended_quotas (organization_id TEXT, quota TEXT, ended_at TEXT DEFAULT CURRENT_TIMESTAMP);
CREATE TRIGGER IF NOT EXISTS end_quota AFTER UPDATE ON organizations WHEN new.tier <> old.tier BEGIN
  INSERT INTO ended_quotas (organization_id, quota)
  SELECT new.id, quota FROM quotas WHERE organization_id IN (old.id, new.id) AND quota IS NOT NULL;
  UPDATE quotas SET quota = NULL WHERE organization_id IN (old.id, new.id);
END;
CREATE TRIGGER IF NOT EXISTS end_temporary_quota AFTER UPDATE ON organizations WHEN new.tier <> old.tier BEGIN
  UPDATE quotas SET temporary_quota = NULL, temporary_quota_ends_at = NULL
  WHERE organization_id IN (old.id, new.id);  -- move_quota may run before or after this trigger
END;
-- INSERT OR REPLACE changes a tier without running UPDATE or DELETE triggers. A BEFORE trigger sees the
-- old tier, but also runs for an insert that is then ignored, so it only notes that tier.
CREATE TABLE IF NOT EXISTS replaced_tier (tier TEXT);
CREATE TRIGGER IF NOT EXISTS note_replaced_tier BEFORE INSERT ON organizations BEGIN
  DELETE FROM replaced_tier;
  INSERT INTO replaced_tier SELECT tier FROM organizations WHERE id = new.id;
END;
CREATE TRIGGER IF NOT EXISTS end_replaced_quota AFTER INSERT ON organizations
WHEN new.tier <> (SELECT tier FROM replaced_tier) BEGIN
  INSERT INTO ended_quotas (organization_id, quota) SELECT new.id, quota FROM quotas WHERE organization_id = new.id AND quota IS NOT NULL;
  UPDATE quotas SET quota = NULL WHERE organization_id = new.id;
END;
CREATE TRIGGER IF NOT EXISTS end_replaced_temporary_quota AFTER INSERT ON organizations
WHEN new.tier <> (SELECT tier FROM replaced_tier) BEGIN
  UPDATE quotas SET temporary_quota = NULL, temporary_quota_ends_at = NULL WHERE organization_id = new.id;
END;

-- What Sluice is told.
CREATE VIEW IF NOT EXISTS current_quotas AS
SELECT organization_id AS id, json_patch(coalesce(quota, '{}'),
  coalesce(CASE WHEN datetime(temporary_quota_ends_at) > datetime('now') THEN temporary_quota END, '{}')) AS quota
FROM quotas;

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
CREATE TRIGGER IF NOT EXISTS quota_inserted AFTER INSERT ON quotas BEGIN
  INSERT INTO key_changes (sha256) SELECT sha256 FROM api_keys WHERE organization_id = new.organization_id;
END;
CREATE TRIGGER IF NOT EXISTS quota_updated AFTER UPDATE ON quotas BEGIN
  INSERT INTO key_changes (sha256) SELECT sha256 FROM api_keys WHERE organization_id IN (old.organization_id, new.organization_id);
END;
CREATE TRIGGER IF NOT EXISTS quota_deleted AFTER DELETE ON quotas BEGIN
  INSERT INTO key_changes (sha256) SELECT sha256 FROM api_keys WHERE organization_id = old.organization_id;
END;
COMMIT;
