// Package job runs a command, and stops it together with the programs that it has started.
package job
