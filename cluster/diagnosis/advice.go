package diagnosis

// These end the messages about counts that won't come back.
const (
	AcceptAdvice = "To go on with the current counts, run: sluice usage accept"
	// BehindAdvice is for a disk that lags behind the others. It doesn't suggest a backup, whose counts
	// would be older still.
	BehindAdvice = "Nothing is lost if the other nodes' disks kept working. " + AcceptAdvice
)
