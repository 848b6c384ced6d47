package diagnosis

// A Message is a problem or a note in a status.
type Message struct {
	// Code is that of a Kind. It stays a string so that codes of later releases are passed on
	// unchanged.
	Code    string
	Text    string // for people
	Gateway string // the name of the sluice gateway that has the problem; "" if a node has it
}

// Message returns a message of kind k.
func (k Kind) Message(text string) Message { return Message{Code: k.Code(), Text: text} }

// Messages returns a message of kind k for each text.
func (k Kind) Messages(texts []string) (all []Message) {
	for _, text := range texts {
		all = append(all, k.Message(text))
	}
	return all
}

// Kind returns the kind that m's code names. A code of a later release equals none of the constants.
func (m Message) Kind() Kind { return Kind(m.Code) }

// Texts returns the text of each message, or nil if there are none.
func Texts(messages []Message) (texts []string) {
	for _, m := range messages {
		texts = append(texts, m.Text)
	}
	return texts
}
