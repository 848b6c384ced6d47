// Package lookup has examples of the application's side of key lookups, for SQLite and PostgreSQL,
// and the sample API of docs/plans.md. Its only Go code is their tests, which make test-databases
// runs.
package lookup
