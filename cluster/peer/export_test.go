package peer

// Update is the flag -update.
var Update = update

// ThroughCodec returns the answer to a check as the node that has forwarded it reads it.
func ThroughCodec(a *Answer) (Answer, error) {
	received, err := decodeAnswers(nil, appendAnswer(nil, callID{kind: Check}, a))
	if err != nil {
		return Answer{}, err
	}
	return received[0].Answer, nil
}
