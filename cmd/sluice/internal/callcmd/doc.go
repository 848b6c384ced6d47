// Package callcmd has the commands that call a node as a gateway does: check, acquire and release.
package callcmd
