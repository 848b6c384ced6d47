//go:build !race

package sim

const seedsByDefault = 1000
