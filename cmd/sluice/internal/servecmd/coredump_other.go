//go:build !unix

package servecmd

// disableCoreDumps does nothing: only Unix has core dumps.
func disableCoreDumps() error { return nil }
