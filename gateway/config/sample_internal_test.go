package config

import (
	"os"
	"regexp"
	"testing"
)

func TestSampleShowsEveryField(t *testing.T) {
	sample, err := os.ReadFile("../../docs/gateway.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range topFields {
		if !regexp.MustCompile(`(?m)^(# +)?` + name + `:`).Match(sample) {
			t.Errorf("docs/gateway.yaml doesn't show the field %s, not even in a comment", name)
		}
	}
}
