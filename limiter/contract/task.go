package contract

import "time"

// TaskFailed is the status of a FailedTask.
const TaskFailed = "failed"

// A FailedTask is the answer to GET /tasks/{task_id}, with status 200, for an asynchronous task that has
// failed for good.
//
// Sluice never sends this body. It is for an API that accepts a request with status 202 and does the
// work later. The API supplies all the values, including credits_used:
//
//	{"task_id": "task_7f3a", "status": "failed",
//	 "error": {"code": "upstream_error", "message": "The renderer did not answer."},
//	 "credits_used": 0, "duration_ms": 8250}
type FailedTask struct {
	TaskID      string `json:"task_id"`
	Status      string `json:"status"` // always TaskFailed
	Error       Error  `json:"error"`
	CreditsUsed uint64 `json:"credits_used"`
	DurationMS  uint64 `json:"duration_ms"` // from start to failure
}

// NewFailedTask returns the answer for a task that failed with e after it ran for d. An unknown code of e
// becomes internal_error, and an empty message the default. d is rounded down to whole milliseconds; a
// negative one counts as 0.
func NewFailedTask(taskID string, e Error, creditsUsed uint64, d time.Duration) FailedTask {
	return FailedTask{
		TaskID:      taskID,
		Status:      TaskFailed,
		Error:       e.complete(),
		CreditsUsed: creditsUsed,
		DurationMS:  uint64(max(d, 0).Milliseconds()),
	}
}
