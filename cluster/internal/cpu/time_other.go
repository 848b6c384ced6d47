//go:build !unix

package cpu

import "time"

func processTime() time.Duration { return 0 }
