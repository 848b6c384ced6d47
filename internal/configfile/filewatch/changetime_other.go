//go:build !unix

package filewatch

import "time"

// changeTime returns the zero time, because this system has no time of change that programs cannot set.
func changeTime(string) (time.Time, error) { return time.Time{}, nil }
