//go:build !linux

package process

// Cores returns nil, because processes are pinned to cores only on Linux.
func Cores() []int { return nil }
