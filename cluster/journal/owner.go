package journal

import "slices"

// Owner returns the name of the node that wrote the counts in dir, or "" if no file says so. After a
// backup was copied over newer files, that is the node of the backup. Owner changes nothing in dir.
func Owner(dir string) string {
	numbers, _ := list(dir)
	for _, number := range slices.Backward(numbers[:backupEnd(dir, numbers)]) {
		r, err := openSegment(path(dir, number))
		if err != nil {
			continue
		}
		r.close()
		if r.header.node != "" {
			return r.header.node
		}
	}
	return ""
}
