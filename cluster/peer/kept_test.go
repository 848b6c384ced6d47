package peer

import (
	"reflect"
	"testing"
)

func TestKeptLeasesAndProvisionalWaitsSurviveTheWire(t *testing.T) {
	request, err := decodeRequest(appendKept(requestOf(lastCalls), goldenKept))
	if err != nil || len(request.kept) != 1 || !reflect.DeepEqual(request.kept[0], goldenKept) || !reflect.DeepEqual(request.calls[0].Call, lastCalls[0]) {
		t.Errorf("the request is %+v, %v", request, err)
	}
	answers, err := decodeAnswers(nil, appendAnswer(nil, callID{1, Check}, &provisionalAnswer))
	if err != nil || answers[0].Decision != provisionalAnswer.Decision {
		t.Errorf("the answers are %+v, %v", answers, err)
	}
}
