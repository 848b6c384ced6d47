package main

import "fmt"

// A scoreboard prints figures, and counts those that miss their targets.
type scoreboard struct{ missed int }

// judge prints a figure that has a target.
func (s *scoreboard) judge(met bool, format string, args ...any) {
	status := "ok"
	if !met {
		status = "MISS"
		s.missed++
	}
	fmt.Printf("  %-5s %s\n", status, fmt.Sprintf(format, args...))
}

// misses returns an error if a target was missed.
func (s *scoreboard) misses() error {
	if s.missed > 0 {
		return fmt.Errorf("%d targets were missed", s.missed)
	}
	return nil
}

// note prints a figure that has no target.
func note(format string, args ...any) { fmt.Printf("        "+format+"\n", args...) }
