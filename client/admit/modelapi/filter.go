package modelapi

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
)

// maxHeld is how many bytes of an unfinished event a usageFilter holds back.
const maxHeld = 64 << 10

// A usageFilter removes the event that [AskForUsage] causes from a stream.
//
// That event may have more than the usage. llama.cpp puts its timings on a choice's last event,
// which without the usage is the one with the finish_reason. So the filter holds that event back
// until it has seen the next, and moves such members there.
type usageFilter struct {
	ready bytes.Buffer // what the client gets next

	finish  []byte // a complete event with a finish_reason
	held    []byte // the event being read; clients do nothing with an event before its end
	passing bool   // that event is too long to be held
	removed bool   // the last event was removed
}

// add takes the next byte of the stream. restOfBreak says that it is the LF of a CRLF.
func (f *usageFilter) add(c byte, restOfBreak bool) {
	switch {
	case !restOfBreak || len(f.held) > 0:
		f.removed = false
		f.held = append(f.held, c)
		if f.passing || len(f.held) > maxHeld {
			f.passing = true
			f.release()
		}
	case f.removed: // the LF goes where its line has gone
	case f.holdsFinish():
		f.finish = append(f.finish, c)
	default:
		f.ready.WriteByte(c)
	}
}

// endComment passes a comment between events on at once, because it keeps the connection alive.
func (f *usageFilter) endComment() {
	if len(f.held) > 0 && f.held[0] == ':' {
		f.release()
	}
}

// endEvent decides about the event that is held. summary says that it is about no single choice.
func (f *usageFilter) endEvent(e *event, summary bool) {
	switch {
	case f.passing:
		f.passing = false
	case e.hasUsage && summary && !e.isError():
		f.keepExtras(membersOf(f.held))
		f.held, f.removed = f.held[:0], true
		f.releaseFinish()
	case e.finished > 0 && !e.hasUsage && !e.hasTimings:
		f.releaseFinish()
		f.finish, f.held = f.held, f.finish
	default:
		f.release()
	}
}

func (f *usageFilter) holdsFinish() bool { return len(f.finish) > 0 }

func (f *usageFilter) releaseFinish() {
	f.ready.Write(f.finish)
	f.finish = f.finish[:0]
}

func (f *usageFilter) release() {
	f.releaseFinish()
	f.ready.Write(f.held)
	f.held = f.held[:0]
}

// envelope has the members that every chunk of a stream repeats.
var envelope = []string{"id", "object", "created", "model", "system_fingerprint", "service_tier", "obfuscation"}

// keepExtras makes sure that the client gets those members of the usage event that it would miss.
func (f *usageFilter) keepExtras(members map[string]json.RawMessage) {
	delete(members, "usage")
	delete(members, "choices")
	extras := maps.Clone(members)
	maps.DeleteFunc(extras, func(name string, value json.RawMessage) bool {
		return slices.Contains(envelope, name) || string(value) == "null"
	})
	if len(extras) == 0 {
		return
	}
	finish := membersOf(f.finish)
	if finish == nil {
		// Clients that don't ask for usage expect a choice in every chunk.
		members["choices"] = json.RawMessage(`[{"index":0,"delta":{},"text":"","finish_reason":null}]`)
		f.finish = slices.Concat(f.finish, []byte("data: "), marshal(members), []byte("\n\n"))
		return
	}
	maps.DeleteFunc(extras, func(name string, _ json.RawMessage) bool { return finish[name] != nil })
	if len(extras) > 0 {
		added, end := marshal(extras), bytes.LastIndexByte(f.finish, '}')
		f.finish = slices.Concat(f.finish[:end], []byte(","), added[1:], f.finish[end+1:])
	}
}

// membersOf returns the members of the JSON object in an event's data, or nil if it has none.
func membersOf(event []byte) (members map[string]json.RawMessage) {
	var data []byte
	for line := range bytes.FieldsFuncSeq(event, func(r rune) bool { return r == '\r' || r == '\n' }) {
		if value, ok := bytes.CutPrefix(line, []byte("data:")); ok {
			data = append(data, value...)
		}
	}
	if json.Unmarshal(data, &members) != nil {
		return nil
	}
	return members
}

func marshal(members map[string]json.RawMessage) []byte {
	data, _ := json.Marshal(members) // can't fail: the values come from valid JSON
	return data
}
