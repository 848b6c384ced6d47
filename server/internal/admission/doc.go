// Package admission decides when a node starts work on a call, and which calls it rejects.
// docs/design.md#admission has an overview.
//
// # A call's way
//
// A port (gRPC or HTTP) describes each call as a [Request]: about when it arrived in its socket, how long
// its caller waits (its timeout), and its [Flow]. A flow is one gRPC connection. The requests from one HTTP
// client are spread over eight flows, by key. decide.Call.Await submits the request and waits for its
// [Outcome]. To reject cheaply, a port can submit it earlier, through a [Conn], a [Stream] or
// [Controller.AwaitTurn].
//
// The node works in rounds. A round lasts until the Go runtime has polled the network, which it does when
// it has run out of other work. Each round starts a limited amount of work, its budget, and other calls
// wait in the queue. Renewals, releases, health checks and messages from other nodes need no admission,
// so they wait for about one round.
//
// The node is overloaded for a second after its queue has rejected a call, and also when calls have been
// queued for half a second without a break. The causes paused, leader and deadline don't count for that.
// sluice status reports only an overload that lasts (server/overload.go).
//
// A call may wait for 7/8 of its timeout. On an overloaded node, it may wait only for a share between 1/10
// and 7/8, which is called the tolerance. A wait of 5 ms is always allowed.
//
// # Why a call is rejected
//
// These are the causes in sluice_admission_rejections_total, in the order in which they are checked
// (rules.go). Here and below, each rule comes with a test that fails without it.
//
//   - memory: Queued batches would take more than 64 MiB in its flow, or 256 MiB in all.
//     TestQueuedBytesAreLimited
//   - renewals: Its connection has had 384 calls queued, or has been held back by a full queue, for an eighth
//     of the shortest TTL among its leases. A renewal would wait in the client until the lease expires. Calls
//     whose deadline is at most a quarter of the TTL are exempt (renewals.go).
//     TestABurstMayFillAConnectionUnlessItsLeasesAreShort
//   - read_late: It has already waited too long in its socket. That is usual after a stall, and when the node
//     can hardly keep up with reading. TestAnOverloadedNodeRejectsOnArrivalWhatHasWaitedBeyondTheTolerance
//   - long_queue: The node is overloaded, more than a round's budget is queued, and the calls ahead would use
//     up the tolerance. TestCallsAreRejectedOnArrivalRatherThanInTheQueue
//   - in_flight: Rounds take over 1/50 of the timeout, and the calls in flight exceed both a round's budget and
//     what the node finishes in a fifth of the timeout. This applies if the node is overloaded, or has just
//     answered a call after 80% of its timeout. It is common when nodes that forward to each other are all
//     short of CPU time. TestANodeStartsNoMoreCallsThanItCanFinish
//   - queue_timeout and canceled: It was queued, but its turn came too late, or its caller had given up. A
//     queued call may exceed the tolerance by a quarter of its timeout, up to 100 ms. After 7/8 of its
//     timeout, it is rejected even if it isn't its flow's turn.
//     TestCallersThatGiveUpEarlyAreServed, TestAQueuedCallIsRejectedBeforeItsTimeout
//
// A node that isn't overloaded may reject a call that has waited for over a quarter of its timeout, although
// fewer than 16 are queued. It then assumes that it was stopped or got no CPU time. The cause is paused
// instead of one of the above, and callers may retry. That lasts for 100 ms, or until the node has caught up.
// TestOnePauseIsNoOverload
//
// An HTTP request is also rejected if it has waited in its socket for 5 ms, and its caller has hung up. The
// cause is canceled on an overloaded node, and paused on any other.
//
// After a pause, the age of a call in a socket is uncertain. pause.go keeps expired ones from being counted.
// TestACallThatMayHaveExpiredWaitsForItsCancellation, TestAStreamKnowsWhichMessagesWaitedInAPause
//
// Package decide reports the causes of calls that have started, but get no decision: leader if the key's
// leader rejects the call, deadline or canceled on an overloaded node, and paused after a pause of over 250 ms.
//
// It also overrules two rejections. It counts a cost that Envoy reports after a response, and it checks a
// key that was denied in the last second or two, unless the call has expired. A gRPC port looks for such
// keys only on a connection where they make up over an eighth of the calls, or on one that may have
// reported a cost in the last ten minutes (flow.go).
//
// # How long a call may wait (tolerance.go)
//
//   - The tolerance falls by 30%, at most every 2 ms, when a call leaves the queue canceled, or with less
//     than four rounds or an eighth of its timeout left. Calls would otherwise be counted after their callers
//     have gone. TestCallersThatGiveUpEarlyAreServed
//   - It rises by a tenth of the timeout in each second. Workers that each wait for their last response
//     would otherwise be rejected for ever after one stall. TestCallersThatWaitForResponsesAreNotRejected
//   - Each range of timeouts has its own tolerance, so that a gateway's late calls don't get a job with a
//     long timeout rejected. TestLateCallsWithAShortTimeoutDontAffectPatientOnes
//
// # Who goes first (quiet.go)
//
// Up to three quarters of a round go to quiet and steady calls, none of which may be more work than 16
// single calls. Then the flows take turns, with that much work each. Quiet calls are also exempt from the
// tolerance, long_queue and in_flight.
//
//   - A flow's excess is its work that is queued or was just rejected. A call is quiet if its flow has at most
//     a quarter of the excess that the average call's flow has. That serves a gateway next to a flood.
//     TestASurgeIsServedAtCapacity
//   - The excess is weighted by the timeout, for a busy gateway next to floods with long timeouts.
//     TestABusyGatewayGoesAheadOfPatientFloods
//   - Envoy's retries are quiet on any flow, because their first try may have been counted.
//     TestRetriesGoAheadOfTheFloodOnTheirConnection
//   - Among eight or more flows, a call is steady if its connection had nothing queued at some moment in the
//     last second, and was two seconds old then. For long_queue, only quiet and steady calls are ahead of it.
//     A gateway then catches up after a stall.
//     TestAGatewayWorksOffItsBacklogNextToManyFloods
//   - While the queue is full, a round has room for at least 128 quiet and steady calls, whatever its budget.
//     A gateway would otherwise fall behind until it looked like a flood.
//     TestAGatewayKeepsUpWhenFloodsMakeRoundsLong
//   - A flow that had over 48 calls queued among that many flows is neither quiet nor steady for 30 seconds.
//     TestAFloodThatTakesABreakIsStillAFlood
//   - If the node keeps up with reading one connection but not with several others, that one has the same
//     exemptions as quiet calls. TestAGatewayThatTheNodeKeepsUpWithMayWaitLonger
//
// # How much a round starts (queue.go, work.go)
//
//   - The budget is what the node has recently done in 4 ms, from 16 to 2,048 calls. So it follows the CPU
//     time that the node really gets. TestABusyNodeSpendsLittleOnEndingRounds
//   - A node with time to spare takes 256 calls at once. It would otherwise poll for each call.
//     TestANodeWithTimeToSpareRarelyPolls
//   - An overloaded node lets other threads run before it ends a round, for when Go has more processors
//     than CPU time (poller.go). TestRoundsFollowTheCPUTimeAndNotTheProcessors
//   - An acquisition counts as two calls, as it waits for the replica.
//     TestARoundStartsHalfAsManyAcquisitionsAsChecks
//   - A stream's message counts as a quarter of a call, and each further check of a batch as 1/32. A long batch
//     is spread over rounds for up to 50 ms. TestAStreamOfSingleChecksIsServedNextToFloods
//   - Each of the other calls in a stream's message is submitted by itself, except for releases. It counts as
//     half a call for each key that it checks, and as a call for each lease that it asks for.
//     TestCallsInAStreamAreWeighedByTheirKeys
//
// # When a connection is held back (holdback.go, http.go)
//
// Reading and rejecting take CPU time too. Without these rules, a flood would make rounds so long that
// renewals come late and partitions fail over. Connections that are held back wait in a line of their own,
// and each round lets a limited number go on.
//
//   - A gRPC connection is held back after 16 rejections. TestAConnectionIsHeldAfterItsRejections
//   - An HTTP/1 connection would send its next request at once. So an overloaded node delays a rejection
//     until half of the timeout has passed or only 100 ms are left, and then holds the connection back.
//     TestRejectionsAreHeldAndThenSpreadOverRounds
//   - Every read is held back if the last complete poll began 60 ms ago. That takes hundreds of busy
//     connections. TestReadsAreHeldOnlyInALongRound
//   - The queue is full when it has 1,024 more calls than a round starts. A gRPC connection with over 48 of
//     them then isn't read. That limits the memory. TestAFloodIsNotReadWhileTheQueueIsFull
//   - Long batches and connections that always have more data yield only a few times in each round, or it
//     would never end. TestGoroutinesThatYieldLetTheRoundEnd
//
// # Rules in other packages
//
// These act before a call is submitted, or after it has started.
//
//   - triage: HTTP/1 callers reconnect after each timeout, and probes would wait behind them. So an overloaded
//     node chooses which new connections it serves first. TestUrgentConnectionsGoFirstAndHostsTakeTurns
//   - turns: New connections are accepted a few at a time, or their TLS handshakes would hold up all calls.
//     TestABurstOfConnectionsIsAcceptedInTurns
//   - turns: Connections that always have more data share one turn at reading, so that many floods don't keep
//     a gateway from being read. TestFloodsTogetherDelayAGatewayAsOneDoes
//   - httpauth: A request for /v1/auth is queued and rejected before net/http parses it. A rejection would
//     otherwise cost nearly as much as a decision. TestEarlyRejectionsAreLikeOthers
//   - cluster: A busy leader rejects a forwarded call if its response would probably return too late, so that
//     the call isn't charged. That is the cause leader. TestAHolderRejectsCallsWhoseAnswersWouldBeLate
//   - cluster: For 20 ms after such a rejection, a node itself rejects groups of 64 or more checks for that
//     leader, with the same cause. The leader then needn't read them. TestAnOverloadedHolderIsLeftAlone
//
// # Known limits
//
//   - With thousands of busy connections for each core, an overloaded node serves few calls, and a quiet
//     gateway waits too. If they all start at once, the node can stall long enough for partitions to fail over.
//   - With TLS, a probe's new connection looks like a flood's from the same address, and waits behind them.
//     On systems other than Linux, all new connections do.
//   - A check that expired during a pause can still count: on systems other than Linux, if it shares an HTTP/2
//     connection to the HTTP port with newer requests, or if it shares a stream with newer batches and either
//     the pause was shorter than 40 ms or the node had been idle for ten seconds.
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
