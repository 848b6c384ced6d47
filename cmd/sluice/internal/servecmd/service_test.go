package servecmd

import (
	"log/slog"
	"strings"
	"testing"
	"time"
)

// The log for people has periods as a policy file has them. That for programs has nanoseconds.
func TestPeriodsInTheLog(t *testing.T) {
	for format, want := range map[string]string{"text": " retry_after=1d\n", "json": `"retry_after":86400000000000}`} {
		var out strings.Builder
		log, err := (&logFlags{level: "info", format: format}).logger(&out)
		if err != nil {
			t.Fatal(err)
		}
		log.Info("denied", slog.Duration("retry_after", 24*time.Hour))
		if !strings.Contains(out.String(), want) {
			t.Errorf("%s: %q lacks %q", format, out.String(), want)
		}
	}
}
