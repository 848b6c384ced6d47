//go:build !unix

package main

// disableCoreDumps does nothing: only Unix has core dumps.
func disableCoreDumps() error { return nil }
