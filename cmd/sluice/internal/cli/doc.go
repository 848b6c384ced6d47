// Package cli has what the commands share: flags and their environment variables, connections to
// nodes, tables and JSON output, error messages and exit codes. It imports no command.
package cli
