package modelapi

// A Usage has the tokens of a request by kind. Each token is in exactly one field, and each field
// is MaxTokens at most.
type Usage struct {
	Input       uint32 `json:"input"`        // of the prompt, neither read from a cache nor written to one
	CachedInput uint32 `json:"cached_input"` // of the prompt, read from the server's cache
	CacheWrite  uint32 `json:"cache_write"`  // of the prompt, written to that cache
	Output      uint32 `json:"output"`       // generated, including reasoning
}

// Total returns the tokens of all kinds, but MaxTokens at most.
func (u Usage) Total() uint32 { return bounded(u.sum()) }

func (u Usage) sum() int64 {
	return int64(u.Input) + int64(u.CachedInput) + int64(u.CacheWrite) + int64(u.Output)
}

func (u Usage) plus(other Usage) Usage {
	add := func(a, b uint32) uint32 { return bounded(int64(a) + int64(b)) }
	return Usage{
		add(u.Input, other.Input), add(u.CachedInput, other.CachedInput),
		add(u.CacheWrite, other.CacheWrite), add(u.Output, other.Output),
	}
}

// A cacheShare is the part of a prompt's tokens that the server read from its cache or wrote to it.
type cacheShare struct{ read, written int64 }

// set notes a member of a usage, or of its details, whose tokens are included in the prompt's.
func (s *cacheShare) set(field string, n int64) {
	switch field {
	case "cached_tokens", "prompt_cache_hit_tokens":
		s.read = max(s.read, n)
	case "cache_write_tokens", "cache_creation_tokens":
		s.written = max(s.written, n)
	}
}

// atLeast returns the larger of each number, as a proxy may report the same tokens in two formats.
func (s cacheShare) atLeast(other cacheShare) cacheShare {
	return cacheShare{max(s.read, other.read), max(s.written, other.written)}
}

// usageOf divides prompt, which includes the cache's share, into its kinds.
func usageOf(prompt, output int64, cache cacheShare) Usage {
	read := min(cache.read, prompt)
	written := min(cache.written, prompt-read)
	return Usage{bounded(prompt - read - written), bounded(read), bounded(written), bounded(output)}
}
