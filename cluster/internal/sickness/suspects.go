package sickness

// Suspects returns this node's own opinion of each peer that it suspects, by name. One opinion is
// no verdict, but it is all there is to tell operators about a peer that doesn't respond.
func (d *Detector) Suspects() map[string]Opinion {
	suspects := make(map[string]Opinion)
	for name, p := range d.observer.peers {
		if p.opinion.Suspect {
			suspects[name] = p.opinion
		}
	}
	return suspects
}
