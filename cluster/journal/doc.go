// Package journal stores a node's counts and leases on disk, so that they survive a restart of all
// nodes.
//
//	Node.do ── what happens to partitions ──▶ Journal ── every 100 ms ──▶ segments, synced every second
//	                                             │
//	limiter.Table ◀── whole states, if needed ───┘           after a restart: Read ──▶ Loader
//
// It knows neither keys nor limits: states and changes are bytes that package limiter encodes. Whether a partition may begin with
// what the files have is decided in package ownership.
//
// # The log
//
// The files with the suffix .counts are the segments of one log. For each partition that the node holds or copies, the log has a
// state and then all changes, in the order in which they happened here. The next process goes on where the last one has stopped, as
// far as it could read that. Each block says which wall time an instant of its process was, so that the next process knows how old
// the hits are.
//
// A state is written when the node gets the partition from another one, when changes were not written as the disk was too slow or
// full, and when the log has grown to more than twice the size of all states: then those in the oldest segment are written anew, and
// the segment is deleted a minute later.
//
// # What can go wrong
//
//	what happens                          what the next process finds
//	the process is killed                 all but the last 0.1 s
//	the machine fails                     all but the last 1 to 2 s: a block that is cut off ends the log
//	the disk is full, or fails            what was written until then, and that something is missing. The node goes on, tries again every
//	                                      2 s, and then writes all whole states
//	the disk hangs                        what was written until then. Nobody waits for it; 32 MiB of changes do at most
//	a file is deleted or truncated        nothing of it. The node notices within a second: it is as if the disk had failed
//	a file is damaged or missing          of each partition what came before, unless its whole state was written again later
//	files of another node, key file       nothing: they are moved aside
//	or newer version
//	a backup was copied over newer files  the backup, if it has the files that name its newest segment: see mixture.go
//	the wall clock was set back           hits count for longer; if it was set forward, for less long
//
// ReadBackup checks a copy of a directory without loading it, and Backup.Restore puts it in place.
package journal
