// Package config reads and validates the configuration of `sluice gateway`. It handles no requests,
// and never imports the gateway. docs/gateway.yaml explains each setting to users.
//
//	config.go           [Config] and its defaults
//	file.go             [File], which reads the files and notices when they change
//	inherit.go          which fields a route takes from the routes that cover it
//	load.go, decode.go  the fields of the YAML file
//	mistake.go          warnings about settings that are valid but probably wrong
//	reload.go           which settings a reload can change
//	route.go            the fields of a route
//	validate.go         the problems that make a configuration invalid
//
// Each of the other files has one group of settings.
package config
