package reply

import (
	"cmp"
	"net/http"
	"slices"

	"github.com/overten/sluice/client/admit/caching"
)

// privacy is the state of KeepPrivate.
type privacy struct {
	enabled bool
	rule    caching.Private
	vary    [1]string
}

// KeepPrivate keeps the final response out of shared caches. vary lists the request headers that may
// have the key. Call it before the handler runs.
func (w *Writer) KeepPrivate(vary string) {
	w.privacy = privacy{enabled: true, rule: caching.Private{Vary: vary}, vary: [1]string{vary}}
	// Vary is set now, for a handler that writes around w. Cache-Control is not, because a handler may
	// set its own only if there is none.
	switch h := w.Header(); {
	case vary == "":
	case len(h["Vary"]) == 0:
		h["Vary"] = w.privacy.vary[:]
	case !slices.Contains(h["Vary"], vary):
		h["Vary"] = append(slices.Clip(h["Vary"]), vary)
	}
}

// CompleteHeaders is RestoreHeaders for a response that is about to begin without a call of
// WriteHeader. It also applies KeepPrivate.
func (w *Writer) CompleteHeaders() {
	if w.status == 0 {
		w.completeHeaders(cmp.Or(w.HandlerStatus(), http.StatusOK))
	}
}

func (w *Writer) completeHeaders(status int) {
	if w.reviewer != nil {
		w.reviewer.ReviewHeaders(status)
	}
	w.RestoreHeaders()
	if !w.privacy.enabled {
		return
	}
	h := w.Header()
	if status == http.StatusNotModified && slices.Equal(h["Vary"], w.privacy.vary[:]) {
		delete(h, "Vary") // it would replace the longer list that the client has stored
	}
	w.privacy.rule.Apply(status, h)
}
