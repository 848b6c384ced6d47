-- Returns the body of the response to a lookup, as JSON text.
-- The parameter is the array "sha256" of the request. If you serve the feed of changes, run this query on
-- the same server as changes.sql. An older result from a replica could undo a revocation.
SELECT json_build_object('keys', coalesce(json_object_agg(sha256, entry), '{}'))::text AS body
FROM key_entries
WHERE sha256 = ANY ($1::text[])
