package limiter

import "github.com/overten/sluice/internal/testkit/racetest"

// Under the race detector one round of few shows it all unsafe pointers.
var inOneGoroutine, few = racetest.InOneGoroutine, racetest.Few
