//go:build !linux

package triage

import "net"

// Listen returns lis on this system.
func Listen(lis net.Listener, _ Node) net.Listener { return lis }
