//go:build !linux

package retransmit

func setOptions(uintptr) {}
