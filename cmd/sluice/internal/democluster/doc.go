// Package democluster runs the nodes of `sluice demo --cluster` as processes on this machine.
package democluster
