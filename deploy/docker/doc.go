// Package docker has the test that follows the manual's Docker steps. Run it with make test-docker.
package docker
