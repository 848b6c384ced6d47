// Package slack sets the process's timer slack, which saves CPU time by letting the system wake its
// threads a little late.
//
// Go's runtime has a monitor thread. While there is work it sleeps for 20 µs at a time, and takes the processor from threads that
// have been in a system call for so long. With exact timers that alone is up to a tenth of what a busy node costs, and more where
// nodes share processors: a call that was only interrupted loses its place, and a thread has to be woken twice. The system may
// prolong each of these sleeps, as all others, by the thread's timer slack. No decision depends on it, as they use the clock, and
// never the time at which a timer ended.
package slack

import "time"

// Most is how late a timer of this process may be. That is far below the time between two heartbeats of nodes, and together with
// the pause before changes are copied well below the 10 ms for which a change may wait.
const Most = 2 * time.Millisecond
