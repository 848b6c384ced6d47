package contract

import (
	"encoding/json"
	"math"
	"testing"
	"time"
)

func TestFailedTaskBytes(t *testing.T) {
	for _, tt := range []struct {
		task FailedTask
		want string
	}{
		{NewFailedTask("task_1", Error{UpstreamError, "The renderer is down."}, 3, 8250*time.Millisecond+999*time.Microsecond),
			`{"task_id":"task_1","status":"failed","error":{"code":"upstream_error","message":"The renderer is down."},"credits_used":3,"duration_ms":8250}`},
		{NewFailedTask("task_2", Error{"teapot", "main.go:12"}, 0, -time.Second),
			`{"task_id":"task_2","status":"failed","error":{"code":"internal_error","message":"Something went wrong on our side. Support can look it up by the request id."},"credits_used":0,"duration_ms":0}`},
		{NewFailedTask("task_3", Error{Code: Gone}, math.MaxUint64, math.MaxInt64),
			`{"task_id":"task_3","status":"failed","error":{"code":"gone","message":"This resource is no longer kept."},"credits_used":18446744073709551615,"duration_ms":9223372036854}`},
	} {
		got, err := json.Marshal(tt.task)
		if err != nil || string(got) != tt.want {
			t.Errorf("Marshal is\n%s, %v\nwant\n%s", got, err, tt.want)
		}
	}
}
