// Package servecmd has the commands that run until they are stopped: serve, gateway, demo and the
// stand-in for envoyproxy/ratelimit. It also has reload, which makes them read their files again.
package servecmd
