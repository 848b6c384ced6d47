package ownership

import "time"

// The protocol's timing rules. All nodes of a cluster must use the same values.
const (
	// FailoverTimeout is how long a permit lasts, counted from the moment at which the holder asked for the
	// pledge behind it. A node that was not heard for as long counts as silent.
	FailoverTimeout = 500 * time.Millisecond
	// PledgeDuration is how long a pledge binds the node that gave it, counted from its reply. That is longer
	// than any permit that the pledge allows. A copy waits as long before it replaces a silent holder.
	PledgeDuration = FailoverTimeout + 50*time.Millisecond
	// HeartbeatInterval is the time between two heartbeats, and between two requests for the same pledge.
	HeartbeatInterval = 100 * time.Millisecond
	// TickInterval is how often the driver calls [Machine.Tick].
	TickInterval = 50 * time.Millisecond

	maxTickGap      = FailoverTimeout / 2                   // ticks that are further apart mean that the process was paused
	lonePermit      = FailoverTimeout / 2                   // how long a node without any other may decide after each tick
	viewDelay       = 2 * time.Second                       // how long new views wait after a pause, as gossip has old news then
	unheardTimeout  = 5 * time.Second                       // silence after which a member is not asked for votes, though gossip reaches it
	resendInterval  = 2 * HeartbeatInterval                 // until a commit is sent again, or all nodes are asked for a pledge
	beginTimeout    = PledgeDuration + 150*time.Millisecond // how long an owner waits for a sign of a holder before it begins with no state
	maxFreeze       = 200 * time.Millisecond                // how long a handoff may stop decisions before the holder cancels it
	maxUnacked      = 200 * time.Millisecond                // a holder has no permit while a registered copy lacks an older change
	roundPause      = 50 * time.Millisecond                 // the shortest pause after a lost round; the longest is three times that
	holderPause     = 10 * time.Millisecond                 // the same for a holder that wants to go on without a copy
	forgetPeerAfter = time.Minute                           // how long a node that left the view still gets heartbeats
)
