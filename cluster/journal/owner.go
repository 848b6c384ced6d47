package journal

// Owner returns the name of the node that wrote the counts in dir, or "" if no file says so. After a
// backup was copied over newer files, that is the node of the backup. Owner changes nothing in dir.
func Owner(dir string) string { return ownerHeader(dir).node }

// SecretFingerprint returns the fingerprint of the cluster secret of the counts in dir. It is valid only
// if Owner returns a name.
func SecretFingerprint(dir string) uint64 { return ownerHeader(dir).keys }

func ownerHeader(dir string) header {
	numbers, _ := list(dir)
	h, _ := newestHeader(dir, numbers[:backupEnd(dir, numbers)])
	return h
}
