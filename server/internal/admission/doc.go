// Package admission decides when a node starts work on a call, and which calls it rejects.
// docs/design.md#admission has an overview.
//
// # A call's way
//
// A port describes each call as a [Request]: when it arrived in its socket, how long its caller waits (its
// timeout), and its [Flow]. A flow is one gRPC connection, or an eighth of the keys of one HTTP client.
// decide.Call.Await submits the request and waits for its [Outcome]. To reject cheaply, a port can submit
// it earlier, through a [Conn], a [Stream] or [Controller.AwaitTurn].
//
// The node works in rounds. A round lasts until the Go runtime has polled the network, which it does when
// it has run out of other work. Each round starts a limited amount of work, its budget, and other calls
// wait in the queue. Renewals, releases, health checks and messages from other nodes need no admission,
// so they wait for about one round.
//
// The node is overloaded for a second after each rejection, and also when calls have been queued for half
// a second without a break. A call may wait for 7/8 of its timeout, unless the node is overloaded. Then
// it may wait for a share between 1/10 and 7/8, which is called the tolerance.
//
// # Why a call is rejected
//
// These are the causes in sluice_admission_rejections_total, in the order in which they are checked
// (rules.go). Here and below, each rule comes with a test that fails without it.
//
//   - memory: Queued batches would take more than 64 MiB in its flow, or 256 MiB in all.
//     TestQueuedBytesAreLimited
//   - renewals: Its connection has been nearly out of streams for an eighth of a lease's TTL, so a renewal
//     would wait in the client until the lease expires. Calls whose deadline is at most a quarter of the
//     TTL are exempt (renewals.go). TestABurstMayFillAConnectionUnlessItsLeasesAreShort
//   - read_late: It has already waited too long in its socket, as after a garbage collection.
//     TestAnOverloadedNodeRejectsOnArrivalWhatHasWaitedBeyondTheTolerance
//   - long_queue: The node is overloaded, and the calls ahead would use up the tolerance. This is the usual
//     cause in a surge. TestCallsAreRejectedOnArrivalRatherThanInTheQueue
//   - in_flight: Rounds are slow, and more calls have started than the node finishes in a fifth of the
//     timeout. This applies if the node is overloaded, or has just answered a call after 80% of its timeout.
//     It is common when nodes that forward to each other are all short of CPU time.
//     TestANodeStartsNoMoreCallsThanItCanFinish
//   - queue_timeout and canceled: It was queued, but its turn came too late, or its caller had given up.
//     After 7/8 of its timeout, it is rejected even if it isn't its flow's turn.
//     TestCallersThatGiveUpEarlyAreServed, TestAQueuedCallIsRejectedBeforeItsTimeout
//
// A rejection has the cause paused instead if the process was stopped, few calls are queued, and the node
// isn't overloaded. Its caller may then retry (pause.go). TestOnePauseIsNoOverload
//
// Package decide adds two causes for calls that have started: deadline if a call runs out of time on an
// overloaded node, and leader if the key's leader rejects it. It also decides two kinds of call although
// they are rejected: reports of a cost, and checks of a key that was just denied.
//
// # How long a call may wait (tolerance.go)
//
//   - The tolerance falls by 30% when a call leaves the queue with too little time, or was canceled. Calls
//     would otherwise be charged without a response. TestCallersThatGiveUpEarlyAreServed
//   - It rises by a tenth of the timeout in each second, so that a pool of workers gets over a stall.
//     TestCallersThatWaitForResponsesAreNotRejected
//   - Each range of timeouts has its own tolerance, so that a gateway's late calls don't get a patient job
//     rejected. TestLateCallsWithAShortTimeoutDontAffectPatientOnes
//
// # Who goes first (quiet.go)
//
// Flows take turns. Quiet and steady calls get three quarters of each round before that. Quiet calls are
// also exempt from the tolerance, long_queue and in_flight.
//
//   - A small call is quiet if its flow asks for a quarter of what the typical flow does, or less. That
//     serves a gateway next to a flood. TestASurgeIsServedAtCapacity
//   - What a flow asks for is weighted by the timeout, for a busy gateway next to patient floods.
//     TestABusyGatewayGoesAheadOfPatientFloods
//   - Envoy's retries are quiet, because their first try may have been counted.
//     TestRetriesGoAheadOfTheFloodOnTheirConnection
//   - Among eight or more flows, one is steady if it is established and had no backlog a second ago. A
//     gateway then catches up after a stall. TestAGatewayWorksOffItsBacklogNextToManyFloods
//   - A flow that had a long backlog among that many flows is neither quiet nor steady for 30 seconds.
//     TestAFloodThatTakesABreakIsStillAFlood
//   - If the node keeps up with reading one connection but not with several others, that one has the same
//     exemptions as quiet calls. TestAGatewayThatTheNodeKeepsUpWithMayWaitLonger
//
// # How much a round starts (queue.go, work.go)
//
//   - The budget is what the node has recently done in 4 ms, and at least 16 calls. So it follows the CPU
//     time that the node really gets. TestABusyNodeSpendsLittleOnEndingRounds
//   - A node with time to spare takes 256 calls at once, because polls cost CPU time.
//     TestANodeWithTimeToSpareRarelyPolls
//   - An overloaded node lets other threads run before it ends a round, for when Go has more processors
//     than CPU time (poller.go). TestRoundsFollowTheCPUTimeAndNotTheProcessors
//   - An acquisition counts as two calls, as it waits for the replica.
//     TestARoundStartsHalfAsManyAcquisitionsAsChecks
//   - A stream's message counts as a quarter of a call. TestAStreamOfSingleChecksIsServedNextToFloods
//
// # When a connection is held back (holdback.go, http.go)
//
// Reading and rejecting take CPU time too. Without these rules, a flood would make rounds so long that
// renewals come late and partitions fail over.
//
//   - A gRPC connection waits for its turn after 16 rejections. TestAConnectionIsHeldAfterItsRejections
//   - An HTTP/1 rejection is delayed by up to half of the timeout, and then waits for its turn, because the
//     connection sends its next request at once. TestRejectionsAreHeldAndThenSpreadOverRounds
//   - In a round that has lasted 60 ms, every read waits for its turn. That takes hundreds of busy
//     connections. TestReadsAreHeldOnlyInALongRound
//   - While over 1,024 calls are queued, a gRPC connection with over 48 of them isn't read. That limits the
//     memory. TestAFloodIsNotReadWhileTheQueueIsFull
//   - Long batches and connections that always have more data yield only a few times in each round, or it
//     would never end. TestGoroutinesThatYieldLetTheRoundEnd
//
// # Invariants
//
//   - This package rejects a call only before any part of it is decided.
//   - A started call holds no place in the queue. While rounds are fast, it can wait for a peer or a
//     lookup without affecting other calls.
//   - A call whose handler never runs leaves nothing behind.
//   - Rounds follow each other without a pause while a call is queued, so none waits for an idle CPU.
//   - The queue and its rules use no clock and no goroutines, so sim_test.go runs them in virtual time.
//
// Before you add a rule, measure it under real load with and without (bench/README.md#overload).
package admission
