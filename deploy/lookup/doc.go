// Package lookup has no code. This folder holds examples of the application's side of key lookups,
// for SQLite and PostgreSQL. make test-databases runs their tests.
package lookup
