package apikey

import (
	"errors"
	"io"
	"net/url"
	"strings"
)

// A Swap puts a client's key in place of the upstream's, in text that may repeat a request's URL or form.
type Swap struct {
	spellings []string // of the upstream's key
	replacer  *strings.Replacer
}

// NewSwap returns a Swap for these keys. The upstream's must not be empty.
func NewSwap(upstreams, clients string) *Swap {
	s := &Swap{spellings: []string{url.QueryEscape(upstreams), strings.ReplaceAll(upstreams, "/", `\/`), upstreams}}
	var pairs []string
	for _, spelling := range s.spellings {
		pairs = append(pairs, spelling, url.QueryEscape(clients))
	}
	s.replacer = strings.NewReplacer(pairs...)
	return s
}

// In returns text with the keys swapped.
func (s *Swap) In(text string) string { return s.replacer.Replace(text) }

// Reader returns what from has, with the keys swapped. It holds back only what may be the beginning of a key.
func (s *Swap) Reader(from io.Reader) io.Reader { return &swapReader{Swap: s, from: from} }

type swapReader struct {
	*Swap
	from        io.Reader
	ready, held string
	err         error // of from
}

func (r *swapReader) Read(p []byte) (int, error) {
	for r.ready == "" && r.err == nil && len(p) > 0 {
		var n int
		n, r.err = r.from.Read(p)
		text := r.In(r.held + string(p[:n]))
		end := len(text)
		if !errors.Is(r.err, io.EOF) {
			end = r.keyStart(text)
		}
		r.ready, r.held = text[:end], text[end:]
	}
	n := copy(p, r.ready)
	if r.ready = r.ready[n:]; r.ready != "" {
		return n, nil
	}
	return n, r.err
}

// keyStart returns the first index from which the rest of text is the beginning of the upstream's key,
// or len(text).
func (s *Swap) keyStart(text string) int {
	start := len(text)
	for _, spelling := range s.spellings {
		for i := max(0, len(text)-len(spelling)); i < start; i++ {
			if strings.HasPrefix(spelling, text[i:]) {
				start = i
			}
		}
	}
	return start
}
