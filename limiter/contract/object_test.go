package contract

import "testing"

func TestBodyHasExactlyItsMembers(t *testing.T) {
	for text, want := range map[string]bool{
		`{"success":false,"error":"gone","message":""}`:           true,
		`{"message":"cut \ud83d","error":"gone","success":false}`: true,
		`{}`:                               false,
		`null`:                             false,
		`{"success":false,"error":"gone"}`: false,
		`{"success":null,"error":"gone","message":""}`:                false,
		`{"success":false,"error":"gone","message":"","message":""}`:  false,
		`{"success":false,"error":"gone","Message":""}`:               false,
		`{"success":false,"error":"gone","message":"","":3}`:          false,
		`{"success":false,"error":"gone","message":"` + "\xff" + `"}`: false,
	} {
		if _, ok := ParseBody([]byte(text)); ok != want {
			t.Errorf("ParseBody(%q) returns %v, want %v", text, ok, want)
		}
	}
}
