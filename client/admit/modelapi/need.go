package modelapi

// A Need is how many tokens a request may use. The two parts are treated differently: the prompt is
// certain to be used, while most answers are far shorter than the request allows.
type Need struct {
	Prompt  uint32 // is always reserved in full
	Answers uint32 // is reserved as far as the limit allows; it includes any guess about the prompt
}

// Total returns how many tokens to ask for, which is at least 1. A node may reserve fewer, but not
// fewer than the prompt.
func (n Need) Total() uint32 {
	return max(bounded(int64(n.Prompt)+int64(n.Answers)), 1)
}
