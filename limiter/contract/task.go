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

// ParseFailedTask reads b as a failed task. It returns false unless b is one JSON object in valid UTF-8 that has the five
// members, each once, and no other, the status failed, a task id that is not empty, and an error with a code of the catalogue and
// a message. The caller bounds the length of b.
func ParseFailedTask(b []byte) (FailedTask, bool) {
	var task struct { // nil: missing or null
		TaskID string `json:"task_id"`
		Status string `json:"status"`
		Error  struct {
			Code    Code    `json:"code"`
			Message *string `json:"message"`
		} `json:"error"`
		CreditsUsed *uint64 `json:"credits_used"`
		DurationMS  *uint64 `json:"duration_ms"`
	}
	if !decodeObject(b, &task) || task.Error.Message == nil || task.CreditsUsed == nil || task.DurationMS == nil {
		return FailedTask{}, false
	}
	if _, known := Lookup(task.Error.Code); !known || task.TaskID == "" || task.Status != TaskFailed {
		return FailedTask{}, false
	}
	return FailedTask{
		TaskID: task.TaskID, Status: TaskFailed, Error: Error{task.Error.Code, *task.Error.Message},
		CreditsUsed: *task.CreditsUsed, DurationMS: *task.DurationMS,
	}, true
}
