-- Returns the HTTP status (200 or 410) and the body of the response to a poll, as JSON text.
-- The parameter is the string "since" of the request. The query only reads, but fails on a read replica.
SELECT status, body FROM key_changes_page($1::text)
