package modelapi

// A Need is how many tokens a request may use. The two parts are treated differently: the prompt is
// certain to be used, while most answers are far shorter than the request allows.
type Need struct {
	Prompt  uint32 // is always reserved in full
	Answers uint32 // is reserved as far as the limit allows; it includes any guess about the prompt
}

// Under returns how many tokens to reserve if the smallest limit of the meter is limit, or 0 if
// that is unknown. The answers get half of the limit at most, because a request that needs more
// would starve while the key's smaller requests keep the window from emptying. The result exceeds
// the limit only if the prompt does, and it is at least 1.
func (n Need) Under(limit uint32) uint32 {
	if limit == 0 {
		return max(bounded(int64(n.Prompt)+int64(n.Answers)), 1)
	}
	return max(min(n.Prompt+min(n.Answers, limit/2), limit), n.Prompt, 1)
}

// A Balance is what a node says about a key's meter when it decides about a reservation.
type Balance struct {
	Limit     uint32 // the smallest; 0: the meter has no limit
	Remaining uint32
	// Idle says that too little is left for the reservation, although no other request has one.
	Idle bool
}

// Refit returns how many tokens to ask for in place of asked, now that the balance is known. If it
// returns asked, the node's decision stands.
//
// An idle key reserves what is left, so that it can use all of its allowance. The next request then
// finds a live reservation, so the key overshoots by one request at most. If not even the prompt
// fits, asking for the prompt alone gets a denial with the right wait.
func (n Need) Refit(asked uint32, b Balance) uint32 {
	tokens := min(asked, n.Under(b.Limit))
	if b.Idle {
		tokens = min(tokens, max(b.Remaining, n.Prompt, 1))
	}
	return tokens
}
