-- Customers and a feed of their changes, for lookup.sql and changes.sql. Needs PostgreSQL 14 or later.
-- Run this file with psql -f. Running it again is safe, and upgrades a database that was created with
-- an earlier version.
--
-- Roles that change keys or organizations need INSERT on key_changes. Delete old changes from time to time:
--   DELETE FROM key_changes WHERE changed_at < now() - interval '1 day';
BEGIN;

-- An upgrade takes its locks in the same order as polls and lookups, to avoid deadlocks with them.
DO $$ BEGIN
  IF to_regclass('key_changes_pruned') IS NOT NULL AND to_regclass('key_entries') IS NOT NULL THEN
    LOCK key_changes_pruned, key_entries;
  END IF;
END $$;

CREATE TABLE IF NOT EXISTS organizations (
  id         text PRIMARY KEY,
  name       text,
  tier       text NOT NULL,
  status     text NOT NULL DEFAULT 'active',
  created_at timestamptz NOT NULL DEFAULT now()  -- monthly quotas reset on this day of the month, in UTC
);
CREATE TABLE IF NOT EXISTS api_keys (
  sha256          text PRIMARY KEY CHECK (length(sha256) = 64 AND sha256 !~ '[^0-9a-f]'),  -- of the API key
  name            text,
  tier            text,  -- recommended: NULL, so that the key has only its organization's limits
  status          text NOT NULL DEFAULT 'active',
  created_at      timestamptz NOT NULL DEFAULT now(),
  organization_id text REFERENCES organizations ON UPDATE CASCADE ON DELETE CASCADE,
  CHECK (tier IS NOT NULL OR organization_id IS NOT NULL)
);

-- Monthly limits that replace the tier's, such as '{"requests": 150000, "tokens": 9000000}'. The limits
-- in temporary_quota win over those in quota, until temporary_quota_ends_at.
--
-- Reaching the end time changes no row, so the feed doesn't report it, and Sluice notices it up to ttl
-- later. To end quotas sooner with a long ttl, run this statement regularly:
--   UPDATE organizations SET temporary_quota = NULL
--   WHERE temporary_quota IS NOT NULL AND temporary_quota_ends_at <= CURRENT_TIMESTAMP;
ALTER TABLE organizations
  ADD COLUMN IF NOT EXISTS quota jsonb CHECK (jsonb_typeof(quota) = 'object'),
  ADD COLUMN IF NOT EXISTS ended_quota jsonb,  -- the last quota that a change of tier has ended
  ADD COLUMN IF NOT EXISTS temporary_quota jsonb CHECK (jsonb_typeof(temporary_quota) = 'object'),
  ADD COLUMN IF NOT EXISTS temporary_quota_ends_at timestamptz
    CONSTRAINT temporary_quota_needs_an_end CHECK (temporary_quota IS NULL OR temporary_quota_ends_at IS NOT NULL);

-- A quota is a total for the plan that it was granted on. It could cap a larger plan, or outlast a
-- downgrade. So a change of tier ends it, unless the same statement changes that quota or its end too.
-- Writing the same values again doesn't keep it, because many ORMs write every column.
CREATE OR REPLACE FUNCTION end_quota() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  new.ended_quota := old.quota;
  new.quota := NULL;
  RETURN new;
END $$;
CREATE OR REPLACE TRIGGER end_quota BEFORE UPDATE ON organizations FOR EACH ROW
WHEN (new.tier <> old.tier AND new.quota = old.quota)
EXECUTE FUNCTION end_quota();
CREATE OR REPLACE FUNCTION end_temporary_quota() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  new.temporary_quota := NULL;
  new.temporary_quota_ends_at := NULL;
  RETURN new;
END $$;
CREATE OR REPLACE TRIGGER end_temporary_quota BEFORE UPDATE ON organizations FOR EACH ROW
WHEN (new.tier <> old.tier
  AND new.temporary_quota = old.temporary_quota AND new.temporary_quota_ends_at = old.temporary_quota_ends_at)
EXECUTE FUNCTION end_temporary_quota();

-- What Sluice is told about each organization, both with its keys and in calls to /v1/usage.
CREATE OR REPLACE VIEW organization_entries AS
SELECT id, json_strip_nulls(json_build_object(
  'id', id, 'tier', tier, 'name', name, 'status', status,
  'renews_on', to_char(created_at AT TIME ZONE 'UTC', 'DD'),
  'quota', nullif(coalesce(quota, '{}') || coalesce(CASE WHEN temporary_quota_ends_at > now() THEN temporary_quota END, '{}'), '{}'))) AS entry
FROM organizations;

-- What Sluice is told about each key, both in lookups and in the feed.
CREATE OR REPLACE VIEW key_entries AS
SELECT k.sha256, json_strip_nulls(json_build_object(
  'tier', k.tier, 'name', k.name, 'status', k.status,
  'renews_on', to_char(k.created_at AT TIME ZONE 'UTC', 'DD'),
  'organization', o.entry)) AS entry
FROM api_keys k LEFT JOIN organization_entries o ON o.id = k.organization_id
WHERE k.organization_id IS NULL OR o.id IS NOT NULL;  -- a deleted organization's keys count as deleted

-- The rest is for the feed of changes.
--
-- Transactions commit in any order, so a cursor that is a row's id or a timestamp would skip a slow
-- transaction's changes. This feed's cursor is a snapshot instead, which says exactly which
-- transactions had ended. A poll returns the changes of those that have committed since.

-- A row names either a key or an organization. An organization's keys are listed when the feed is
-- read, because a trigger can't see a key that another open transaction is adding.
CREATE TABLE IF NOT EXISTS key_changes (
  xid             xid8 NOT NULL DEFAULT pg_current_xact_id(),
  id              bigint GENERATED ALWAYS AS IDENTITY,
  sha256          text,
  organization_id text,
  changed_at      timestamptz NOT NULL DEFAULT clock_timestamp(),
  PRIMARY KEY (xid, id)
);
CREATE INDEX IF NOT EXISTS api_keys_by_organization ON api_keys (organization_id, sha256);

CREATE OR REPLACE FUNCTION record_key_change() RETURNS trigger
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
BEGIN
  INSERT INTO key_changes (sha256)
  SELECT DISTINCT hash FROM (VALUES (old.sha256), (new.sha256)) AS changed (hash) WHERE hash IS NOT NULL;
  RETURN NULL;
END $$;
CREATE OR REPLACE TRIGGER record_change AFTER INSERT OR UPDATE OR DELETE ON api_keys
FOR EACH ROW EXECUTE FUNCTION record_key_change();

CREATE OR REPLACE FUNCTION record_organization_change() RETURNS trigger
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
BEGIN
  INSERT INTO key_changes (organization_id)
  SELECT DISTINCT id FROM (VALUES (old.id), (new.id)) AS changed (id) WHERE id IS NOT NULL;
  RETURN NULL;
END $$;
CREATE OR REPLACE TRIGGER record_change AFTER INSERT OR UPDATE OR DELETE ON organizations
FOR EACH ROW EXECUTE FUNCTION record_organization_change();

-- The highest transaction ID whose changes have been deleted. The table has no primary key, so that
-- its row can't conflict with a row that is copied from another server.
CREATE TABLE IF NOT EXISTS key_changes_pruned (xid xid8);
ALTER TABLE key_changes_pruned REPLICA IDENTITY FULL;  -- or a publication would make updates fail
INSERT INTO key_changes_pruned SELECT NULL WHERE NOT EXISTS (SELECT FROM key_changes_pruned);

CREATE OR REPLACE FUNCTION record_pruning() RETURNS trigger
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
BEGIN
  -- Wait for a concurrent deletion first, so that the snapshot below includes what it has deleted.
  PERFORM FROM key_changes_pruned FOR UPDATE;
  IF NOT FOUND THEN  -- the schema was copied without its data
    INSERT INTO key_changes_pruned VALUES (NULL);
  END IF;
  UPDATE key_changes_pruned p SET xid = (
    SELECT xid FROM (SELECT xid FROM deleted UNION ALL SELECT p.xid) AS pruned
    -- A dump from another server can contain IDs that this server hasn't reached.
    WHERE xid < pg_snapshot_xmax(pg_current_snapshot()) OR xid = pg_current_xact_id()
    ORDER BY xid DESC LIMIT 1);
  RETURN NULL;
END $$;
CREATE OR REPLACE TRIGGER record_pruning AFTER DELETE ON key_changes REFERENCING OLD TABLE AS deleted
FOR EACH STATEMENT EXECUTE FUNCTION record_pruning();

-- Transaction IDs mean nothing on another server. So a subscriber of logical replication records the
-- changes that it applies, and ignores the publisher's records. Delete old changes on both servers.
ALTER TABLE api_keys ENABLE ALWAYS TRIGGER record_change;
ALTER TABLE organizations ENABLE ALWAYS TRIGGER record_change;

CREATE OR REPLACE FUNCTION skip_replicated_row() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  RETURN NULL;
END $$;
CREATE OR REPLACE TRIGGER skip_replicated_row BEFORE INSERT OR UPDATE OR DELETE ON key_changes
FOR EACH ROW WHEN (pg_trigger_depth() = 0) EXECUTE FUNCTION skip_replicated_row();  -- not the rows from record_change
CREATE OR REPLACE TRIGGER skip_replicated_row BEFORE INSERT OR UPDATE OR DELETE ON key_changes_pruned
FOR EACH ROW EXECUTE FUNCTION skip_replicated_row();
ALTER TABLE key_changes ENABLE REPLICA TRIGGER skip_replicated_row;
ALTER TABLE key_changes_pruned ENABLE REPLICA TRIGGER skip_replicated_row;

-- Whether a change that isn't visible in the snapshot may have been deleted. An ID that this server
-- hasn't reached comes from another server's dump, and is ignored. If the server reaches that ID before
-- the next deletion, cursors expire at that point, which only makes Sluice refresh its cache.
CREATE OR REPLACE FUNCTION key_changes_lost(seen pg_snapshot) RETURNS boolean LANGUAGE sql STABLE AS $$
  SELECT EXISTS (
    SELECT FROM key_changes_pruned p, LATERAL (SELECT p.xid UNION ALL SELECT pg_snapshot_xip(seen)) AS t (xid)
    WHERE t.xid <= p.xid AND p.xid < pg_snapshot_xmax(pg_current_snapshot())
      AND pg_visible_in_snapshot(t.xid, pg_current_snapshot()) AND NOT pg_visible_in_snapshot(t.xid, seen))
$$;

-- Identifies the history that a cursor belongs to. The value changes with a restore, a failover or
-- TRUNCATE, which change keys without running the triggers. A restart or VACUUM FULL changes it too,
-- which only makes Sluice refresh its cache.
CREATE OR REPLACE FUNCTION key_changes_history() RETURNS text LANGUAGE sql STABLE AS $$
  SELECT concat_ws('-', extract(epoch FROM pg_postmaster_start_time()), oid,
    pg_relation_filenode('key_changes'), pg_relation_filenode('api_keys'), pg_relation_filenode('organizations'))
  FROM pg_database WHERE datname = current_database()
$$;

-- The current snapshot, cut off at its 81st open transaction so that two snapshots always fit into
-- a cursor of 4,096 bytes. A change therefore waits while more than 80 older writers are still open.
CREATE OR REPLACE FUNCTION key_changes_snapshot() RETURNS pg_snapshot LANGUAGE sql STABLE AS $$
  SELECT concat_ws(':', pg_snapshot_xmin(snapshot), coalesce(xids[81], pg_snapshot_xmax(snapshot)),
    array_to_string(xids[:80], ','))::pg_snapshot
  FROM pg_current_snapshot() AS snapshot, LATERAL (SELECT ARRAY(SELECT pg_snapshot_xip(snapshot))) AS open (xids)
$$;

-- The changes that are visible in target but not in seen, from a position in the primary key on.
-- They come from transactions that were open in seen, or that began later. The settings keep the
-- planner, which can't estimate these ranges, from sorting a whole backlog for each page.
CREATE OR REPLACE FUNCTION key_changes_between(seen pg_snapshot, target pg_snapshot, from_xid xid8, from_id bigint, max_rows int)
RETURNS SETOF key_changes LANGUAGE sql STABLE
SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off AS $$
  SELECT change.*
  FROM (
    SELECT xid, (xid::text::numeric + 1)::text::xid8 FROM pg_snapshot_xip(seen) AS xid WHERE pg_visible_in_snapshot(xid, target)
    UNION ALL
    SELECT pg_snapshot_xmax(seen), pg_snapshot_xmax(target)
  ) AS xids (low, high), LATERAL (
    SELECT * FROM key_changes
    WHERE (xid, id) >= (greatest(low, from_xid), CASE WHEN from_xid >= low THEN from_id ELSE 0 END)
      AND xid < high AND pg_visible_in_snapshot(xid, target)
    ORDER BY xid, id LIMIT max_rows
  ) AS change
  ORDER BY xid, id LIMIT max_rows
$$;

-- The hashes of one page of the changes between two snapshots. The position is a change and the
-- last hash returned for it, because an organization can fill many pages. at_xid is NULL after the last page.
CREATE OR REPLACE FUNCTION key_changes_hashes(seen pg_snapshot, target pg_snapshot,
  INOUT at_xid xid8, INOUT at_id bigint, INOUT at_hash text, OUT hashes text[])
LANGUAGE plpgsql STABLE AS $$
DECLARE
  max_keys CONSTANT int := 1000;
  max_rows CONSTANT int := 5000;  -- limits the work if the same keys change again and again
  rows_read int := 0;
  listed text[] := '{}';  -- the organizations on this page
  change key_changes;
BEGIN
  hashes := '{}';
  FOR change IN SELECT * FROM key_changes_between(seen, target, at_xid, at_id, max_rows) LOOP
    IF (change.xid, change.id) <> (at_xid, at_id) THEN  -- rows from another server can repeat an id
      at_xid := change.xid;
      at_id := change.id;
      at_hash := '';
    END IF;
    IF change.sha256 > at_hash AND change.sha256 <> ALL (hashes) THEN
      hashes := hashes || change.sha256;
    ELSIF change.organization_id IS NOT NULL AND change.organization_id <> ALL (listed) THEN
      listed := listed || change.organization_id;
      hashes := hashes || ARRAY(
        SELECT sha256 FROM api_keys
        WHERE organization_id = change.organization_id AND sha256 > at_hash AND sha256 <> ALL (hashes)
        ORDER BY sha256 LIMIT max_keys - cardinality(hashes));
    END IF;
    rows_read := rows_read + 1;
    IF cardinality(hashes) = max_keys THEN
      at_hash := hashes[max_keys];
      RETURN;
    ELSIF rows_read = max_rows THEN
      RETURN;
    END IF;
  END LOOP;
  at_xid := NULL;
END $$;

-- The response to a poll. A cursor is "history/seen", and "history/seen/target/xid/id/hash" between pages.
-- The functions are STABLE so that they all read from the same snapshot.
CREATE OR REPLACE FUNCTION key_changes_page(since text, OUT status int, OUT body text)
LANGUAGE plpgsql STABLE SET search_path FROM CURRENT AS $$
DECLARE
  history CONSTANT text := key_changes_history();
  latest CONSTANT pg_snapshot := key_changes_snapshot();
  parts CONSTANT text[] := string_to_array(coalesce(nullif(since, ''), history || '/' || latest), '/');
  seen pg_snapshot;
  target pg_snapshot;
  at_xid xid8;
  at_id bigint;
  page record;
BEGIN
  -- A standby's snapshots don't list the open transactions, so a cursor would skip their changes.
  IF pg_is_in_recovery() THEN
    RAISE 'the feed of key changes can''t be read from a read replica'
      USING HINT = 'Serve both the feed and the lookups from the primary.';
  END IF;

  status := 410;
  body := '{"error": "the cursor has expired"}';
  BEGIN
    seen := parts[2];
    target := coalesce(parts[3]::pg_snapshot, latest);
    at_xid := coalesce(parts[4], '0');
    at_id := coalesce(parts[5], '0');
  EXCEPTION WHEN data_exception THEN
    RETURN;
  END;
  IF cardinality(parts) NOT IN (2, 6) OR parts[1] <> history OR key_changes_lost(seen)
    OR greatest(pg_snapshot_xmax(seen), pg_snapshot_xmax(target)) > pg_snapshot_xmax(pg_current_snapshot()) THEN
    RETURN;
  END IF;

  page := key_changes_hashes(seen, target, at_xid, at_id, coalesce(parts[6], ''));
  SELECT 200, json_build_object(
    'keys', coalesce(json_object_agg(hash, (SELECT entry FROM key_entries WHERE sha256 = hash)), '{}'),
    'cursor', CASE WHEN page.at_xid IS NULL THEN concat_ws('/', history, target)
      ELSE concat_ws('/', history, seen, target, page.at_xid, page.at_id, page.at_hash) END)
  INTO status, body FROM unnest(page.hashes) AS hash;
END $$;

COMMIT;
