package gateway

import (
	"io"
	"slices"
	"strings"
	"time"

	"github.com/overten/sluice/gateway/route"
)

// warnEvery is how often the same warning is logged at most.
const warnEvery = 10 * time.Second

// warn logs a warning that any request can cause, unless the same message was logged less than warnEvery ago. The line says how
// many warnings it stands for. attrs are as for slog.Logger.Warn. It is safe for concurrent use.
func (g *Gateway) warn(message string, attrs ...any) {
	if times := g.warnings.Count(message, "", time.Now(), warnEvery); times > 0 {
		g.log.Warn(message, append([]any{"times", times}, attrs...)...)
	}
}

// StandardLog returns a writer for the standard logger of package log. It logs each line as a warning, without API
// keys. Without it net/http would log what an upstream sends after its response, which may have a key.
func (g *Gateway) StandardLog() io.Writer { return standardLog{g} }

type standardLog struct{ gateway *Gateway }

// Write logs line as a warning without API keys, and always succeeds.
func (l standardLog) Write(line []byte) (int, error) {
	text := strings.TrimSpace(string(line))
	if strings.HasPrefix(text, "Unsolicited response received on idle HTTP channel") {
		// The rest of the line is what the upstream sent, which may contain a key.
		l.gateway.warn("the upstream sent extra data after its response, and the gateway dropped it: " +
			"check whether the upstream sends a body in response to HEAD")
		return len(line), nil
	}
	l.gateway.warn("Go's HTTP library reported a problem", "error", l.gateway.rules.Load().keys.Redact(text))
	return len(line), nil
}

// warnOfDoubledVersion points out an upstream that was written like the base URL of OpenAI's SDKs.
func (g *Gateway) warnOfDoubledVersion(routes []route.Rule) {
	hasVersion := func(r route.Rule) bool { return r.API != "" && strings.Contains(" "+r.Pattern, " /v1/") }
	if strings.HasSuffix(strings.TrimRight(g.upstream.Path, "/"), "/v1") && slices.ContainsFunc(routes, hasVersion) {
		g.log.Warn("the upstream will get paths that start with /v1/v1, because the path of --upstream is prepended to every request path: " +
			"remove /v1 from --upstream")
	}
}
