package sim

import "time"

// A symptom is a way in which a node is slow.
type symptom struct {
	name       string
	stop, run  time.Duration // the process stops and runs in turn, each for half to all of this time
	slow, loss float64       // the shares of its messages that are delayed and lost, at most
}

// noSymptom is a wrong verdict. It excuses nothing, so every check applies in full to its handoffs.
var noSymptom = symptom{name: "seems slow"}

var symptoms = []symptom{
	{name: "stutters", stop: 100 * time.Millisecond, run: 30 * time.Millisecond},
	{name: "stalls", stop: 500 * time.Millisecond, run: 800 * time.Millisecond},
	{name: "freezes repeatedly", stop: 4 * time.Second, run: 3 * time.Second},
	{name: "has slow links", slow: 1},
	{name: "has lossy links", slow: 0.3, loss: 0.2},
}

func (w *world) anySymptom() symptom { return symptoms[w.rand.IntN(len(symptoms))] }

// scheduleSlowNodes has nodes become slow between two moments, ask to be set aside, and return. The
// detector isn't simulated: the protocol must be safe whenever a node asks. If harm is false, the
// nodes only ask. All symptoms are over in the end, but a request may remain.
func (w *world) scheduleSlowNodes(from, to moment, harm bool) {
	for range 1 + w.rand.IntN(3) {
		w.schedule(w.momentIn(from, to), func() {
			w.beginEpisode(to, harm)
			if w.chance(0.25) {
				w.beginEpisode(to, harm)
			}
		})
	}
}

// beginEpisode makes one node slow, at most until the moment end.
func (w *world) beginEpisode(end moment, harm bool) {
	n, s := w.anyNode(), noSymptom
	if !n.hasPartitions() { // prefer one that has something to hand over
		n = w.anyNode()
	}
	if !n.up {
		return
	}
	if harm {
		s = w.anySymptom()
	}
	n.slowDown(s, w.momentIn(w.now, end))
	at := w.momentIn(w.now, min(end, w.now.add(2*time.Second)))
	for i := range 1 + w.rand.IntN(4) {
		n.after(at.since(w.now), func() { n.announce(i%2 == 0) })
		latest := end
		if w.chance(0.3) { // during the handoffs
			latest = min(end, at.add(300*time.Millisecond))
		}
		at = w.momentIn(at, latest)
	}
}

// slowDown gives the node a symptom until the given moment.
func (n *node) slowDown(s symptom, until moment) {
	w := n.w
	w.logf("%s %s until %v", n.name, s.name, time.Duration(until))
	w.disturb(until.since(w.now))
	if s.stop > 0 {
		n.pauseRepeatedly(s, until)
	}
	if s.slow > 0 {
		severity := w.rand.Float64()
		w.net.bad = badLinks{node: n, until: until, slow: severity * s.slow, loss: severity * s.loss}
	}
}

// pauseRepeatedly pauses the node in the symptom's rhythm, until the given moment or its end.
func (n *node) pauseRepeatedly(s symptom, until moment) {
	w := n.w
	if w.now >= until {
		return
	}
	d := min(w.between(s.stop/2, s.stop), until.since(w.now))
	n.pause(d)
	n.after(d+w.between(s.run/2, s.run), func() { n.pauseRepeatedly(s, until) })
}
