// Package lookup has no code. This folder holds examples of the application's side of key lookups,
// for SQLite and PostgreSQL, and the sample API of docs/plans.md. make test-databases runs their
// tests.
package lookup
