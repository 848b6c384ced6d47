// Package clitest runs commands in the process of a test, and has a fake cluster for them to call.
// Only tests import it.
package clitest
