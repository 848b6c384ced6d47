// Package config reads and validates the configuration of `sluice gateway`. It handles no requests,
// and never imports the gateway. docs/gateway.yaml explains each setting to users.
//
//	config.go           [Config], its defaults and its validation
//	file.go             [File], which reads the files and notices when they change
//	load.go, decode.go  the fields of the YAML file
//	mistake.go          warnings about settings that are valid but probably wrong
//	reload.go           which settings a reload can change
//	route.go            [RouteTable], which finds the route of a request
//
// Each of the other files has one group of settings.
package config
