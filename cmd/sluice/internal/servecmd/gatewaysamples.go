package servecmd

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/overten/sluice/gateway"
	"github.com/overten/sluice/gateway/config"
)

// printSamples writes a response for each template in c.
func printSamples(w io.Writer, c *config.Config) {
	samples := gateway.Samples(c, time.Now())
	if len(samples) == 0 {
		return
	}
	fmt.Fprint(w, "\nsample responses, with made-up counts and only the headers that templates set:\n\n")
	for _, s := range samples {
		lines := append([]string{strings.TrimSpace(fmt.Sprint(s.Status, " ", http.StatusText(s.Status)))}, s.Headers...)
		if body := strings.TrimRight(s.Body, "\r\n"); body != "" {
			lines = append(lines, strings.Split(body, "\n")...)
		}
		fmt.Fprintf(w, "%s\n    %s\n\n", s.Title, strings.Join(lines, "\n    "))
	}
}
