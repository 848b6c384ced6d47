package gossip

import (
	"cmp"
	"encoding/binary"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/overten/sluice/cluster/internal/wakeup"
)

// Bounds of what is remembered about former members.
const (
	maxLost  = 256  // members that vanished, and as many that left
	maxBoots = 1024 // names whose highest boot number is known

	lostFor = 24 * time.Hour // a member that vanished is expected back for so long
	leftFor = time.Hour      // one that left is still reported for so long
)

// A roster records all present and former members. Memberlist's callbacks write it while memberlist holds its lock, so no
// method may block.
type roster struct {
	name      string // our name
	takesBoth bool   // this node reads members that may not be able to read it: see Mode
	changes   wakeup.Signal

	mu        sync.Mutex        // guards what follows
	lives     map[string]*life  // by memberlist's name
	lost      map[string]lost   // by name, members that vanished: their addresses are tried again
	left      map[string]lost   // by name, members that drained first
	boots     map[string]uint64 // by name, the highest boot number ever heard
	met       bool              // this node has met another member
	exchanged bool              // another member has sent all that it knows, and can read what this node sends
	version   uint64            // of lives: grows with each event
}

// A life is one run of a process, from its start to its end. Several may have one name.
type life struct {
	meta  Meta
	addr  netip.AddrPort
	alive bool // else memberlist has reported it, and not accepted it yet

	forgotten bool // it has ended, and is not to be remembered once memberlist has noticed that
}

type lost struct {
	addr netip.AddrPort
	meta Meta
	at   time.Time
}

// newRoster returns an empty roster. name is this node's Meta.Name.
func newRoster(name string) *roster {
	return &roster{
		name:    name,
		changes: wakeup.New(),
		lives:   make(map[string]*life),
		lost:    make(map[string]lost),
		left:    make(map[string]lost),
		boots:   make(map[string]uint64),
	}
}

// heard records a process that memberlist may still refuse, and its boot number. id is memberlist's name for the process, and
// addr that of its gossip. The process is no member before present or reconcile says so. Of one that is a member already, heard
// notes only the boot number. r.mu must not be held.
func (r *roster) heard(id string, m Meta, addr netip.AddrPort) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.bootLocked(m.Name, m.Boot)
	if l := r.lives[id]; l == nil {
		r.lives[id] = &life{meta: m, addr: addr}
	} else if !l.alive {
		l.meta, l.addr = m, addr
	}
}

// present records a process that memberlist accepted as living, or its new metadata, and signals a change. id is memberlist's
// name for the process, and addr that of its gossip. Its node is then no former member any more. r.mu must not be held.
func (r *roster) present(id string, m Meta, addr netip.AddrPort) {
	r.mu.Lock()
	r.bootLocked(m.Name, m.Boot)
	r.lives[id] = &life{meta: m, addr: addr, alive: true}
	r.arrivedLocked(m.Name)
	r.version++
	r.mu.Unlock()
	r.changes.Raise()
}

func (r *roster) arrivedLocked(name string) {
	delete(r.lost, name)
	delete(r.left, name)
	if name != r.name {
		r.met = true
	}
}

// synced records that another member has sent all that it knows. asked says whether it did so as an answer to this node.
func (r *roster) synced(asked bool) {
	r.mu.Lock()
	r.exchanged = r.exchanged || asked || !r.takesBoth
	r.mu.Unlock()
	r.changes.Raise()
}

// gone records that memberlist took a process for dead. If the process had drained, it has left on purpose, and no attempt is
// made to reach it. id is memberlist's name for it. gone locks r.mu, and signals the change.
func (r *roster) gone(id string, now time.Time) {
	r.mu.Lock()
	r.goneLocked(id, now)
	r.version++
	r.mu.Unlock()
	r.changes.Raise()
}

// goneLocked removes the process that memberlist names id, if it is known. It remembers the node as gone at now: in r.left if it
// drained, else in r.lost. It does not if the process was forgotten, has this node's name, or another process of its name lives.
// The caller must hold r.mu, and signal the change.
func (r *roster) goneLocked(id string, now time.Time) {
	l := r.lives[id]
	delete(r.lives, id)
	if l == nil || l.forgotten || l.meta.Name == r.name || r.aliveLocked(l.meta.Name) {
		return
	}
	e := lost{addr: l.addr, meta: l.meta, at: now}
	if l.meta.Draining {
		remember(r.left, l.meta.Name, e)
		return
	}
	remember(r.lost, l.meta.Name, e)
}

// remember puts e into gone, which is a roster's lost or left, under the member's name. If the name is new and gone has maxLost
// entries, it first removes the member that has been gone longest. The caller must hold the roster's mu.
func remember(gone map[string]lost, name string, e lost) {
	if _, known := gone[name]; !known && len(gone) >= maxLost {
		oldest := ""
		for name, e := range gone {
			if oldest == "" || e.at.Before(gone[oldest].at) {
				oldest = name
			}
		}
		delete(gone, oldest)
	}
	gone[name] = e
}

// Former is a node that was a member.
type Former struct {
	Name   string
	GRPC   string    // its address for gateways
	Gossip string    // and for gossip
	At     time.Time // when it was taken for dead
	Left   bool      // it drained first; otherwise it vanished
	Zone   string
}

// former returns the members that left in the last hour, or vanished in the last day, in any order. It locks r.mu.
func (r *roster) former(now time.Time) (all []Former) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for name, e := range r.lost {
		if now.Sub(e.at) < lostFor {
			all = append(all, Former{Name: name, GRPC: e.meta.GRPC, Gossip: e.addr.String(), At: e.at, Zone: e.meta.Zone})
		}
	}
	for name, e := range r.left {
		if _, vanished := r.lost[name]; !vanished && now.Sub(e.at) < leftFor {
			all = append(all, Former{Name: name, GRPC: e.meta.GRPC, Gossip: e.addr.String(), At: e.at, Left: true, Zone: e.meta.Zone})
		}
	}
	return all
}

// forget removes the node of that name from the former members, and marks its living processes, so that they do not become former
// members when they end. They stay members until then. changed is false if there was nothing to remove or mark. r.mu must not be
// held.
func (r *roster) forget(name string) (changed bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, vanished := r.lost[name]
	_, left := r.left[name]
	delete(r.lost, name)
	delete(r.left, name)
	for _, l := range r.lives {
		if l.alive && l.meta.Name == name && !l.forgotten {
			l.forgotten, changed = true, true
		}
	}
	return changed || vanished || left
}

// isForgotten reports whether forget has marked all living processes of that name. It is true if there are none. r.mu must not be
// held.
func (r *roster) isForgotten(name string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, l := range r.lives {
		if l.alive && l.meta.Name == name && !l.forgotten {
			return false
		}
	}
	return true
}

// aliveLocked reports whether a living process has this Meta.Name. The caller must hold r.mu.
func (r *roster) aliveLocked(name string) bool {
	for _, l := range r.lives {
		if l.alive && l.meta.Name == name {
			return true
		}
	}
	return false
}

// members returns the living members in the order of their names: for each name the process with the highest boot number. It
// locks r.mu. The result includes this node, has Gossip filled in, and belongs to the caller.
func (r *roster) members() []Meta {
	r.mu.Lock()
	defer r.mu.Unlock()
	best := make(map[string]string)
	for id, l := range r.lives {
		if !l.alive {
			continue
		}
		if old, ok := best[l.meta.Name]; !ok || cmp.Or(cmp.Compare(l.meta.Boot, r.lives[old].meta.Boot), cmp.Compare(id, old)) > 0 {
			best[l.meta.Name] = id
		}
	}
	metas := make([]Meta, 0, len(best))
	for _, name := range slices.Sorted(maps.Keys(best)) {
		l := r.lives[best[name]]
		m := l.meta
		m.Gossip = l.addr.String()
		metas = append(metas, m)
	}
	return metas
}

// namesakes returns the living processes with this node's name, the highest boot number first. It leaves
// out those at own, the address of this process.
func (r *roster) namesakes(own netip.AddrPort) (all []Namesake) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for id, l := range r.lives {
		if l.alive && l.meta.Name == r.name && l.addr != own {
			all = append(all, Namesake{Addr: l.addr, Meta: l.meta, id: id})
		}
	}
	slices.SortFunc(all, func(a, b Namesake) int { return cmp.Compare(b.Meta.Boot, a.Meta.Boot) })
	return all
}

// currentVersion returns the number of events so far.
func (r *roster) currentVersion() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.version
}

// reconcile makes the processes of ids, memberlist's names of its members, the living ones, and removes all others as gone at
// now. It ignores an id that the roster has never heard of. If the living ones have changed, it signals that and returns true.
// version is what currentVersion returned before ids were read: after an event since then, reconcile does nothing and returns
// false. r.mu must not be held.
func (r *roster) reconcile(ids []string, version uint64, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.version != version {
		return false
	}
	changed := false
	listed := make(map[string]bool, len(ids))
	for _, id := range ids {
		listed[id] = true
		if l := r.lives[id]; l != nil && !l.alive {
			l.alive, changed = true, true
			r.arrivedLocked(l.meta.Name)
		}
	}
	for id, l := range r.lives {
		switch {
		case listed[id]:
		case l.alive:
			r.goneLocked(id, now)
			changed = true
		default:
			delete(r.lives, id)
		}
	}
	if changed {
		r.changes.Raise()
	}
	return changed
}

// addresses returns the gossip addresses of living processes, this one included, and the last known ones of members that vanished
// without draining, however long ago. It locks r.mu. Both results belong to the caller.
func (r *roster) addresses() (living map[netip.AddrPort]bool, missing []netip.AddrPort) {
	r.mu.Lock()
	defer r.mu.Unlock()
	living = make(map[netip.AddrPort]bool)
	for _, l := range r.lives {
		if l.alive {
			living[l.addr] = true
		}
	}
	for _, l := range r.lost {
		missing = append(missing, l.addr)
	}
	return living, missing
}

// others returns copies of the living processes that do not have this node's name, by memberlist's name for each. It locks r.mu.
func (r *roster) others() map[string]life {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := make(map[string]life)
	for id, l := range r.lives {
		if l.alive && l.meta.Name != r.name {
			all[id] = *l
		}
	}
	return all
}

func (r *roster) hasMet() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.met
}

func (r *roster) hasJoined() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.met && r.exchanged
}

func (r *roster) highest(name string) uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.boots[name]
}

// boot records a boot number for a name, unless a higher one is known.
func (r *roster) boot(name string, boot uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.bootLocked(name, boot)
}

// bootLocked records a boot number for a node's name, unless a higher one is known. If the name is new and there are maxBoots, it
// forgets any other node's name without a living process. The caller must hold r.mu.
func (r *roster) bootLocked(name string, boot uint64) {
	if old, known := r.boots[name]; known {
		r.boots[name] = max(old, boot)
		return
	}
	if len(r.boots) >= maxBoots {
		for old := range r.boots {
			if old != r.name && !r.aliveLocked(old) {
				delete(r.boots, old)
				break
			}
		}
	}
	r.boots[name] = boot
}

// bootsFormat is the first byte of encoded boot numbers.
const bootsFormat = 1

// encodeBoots returns the highest known boot number of each name, encoded for mergeBoots of another member. It locks r.mu.
func (r *roster) encodeBoots() []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	b := []byte{bootsFormat}
	for name, boot := range r.boots {
		b = binary.AppendUvarint(b, uint64(len(name)))
		b = append(b, name...)
		b = binary.BigEndian.AppendUint64(b, boot)
	}
	return b
}

// mergeBoots adds the result of another member's encodeBoots. After an error nothing was added. For each name the higher number
// stays. r.mu must not be held.
func (r *roster) mergeBoots(b []byte) error {
	if len(b) == 0 || b[0] != bootsFormat {
		return errors.New("the boot numbers have a format that this version cannot read")
	}
	heard := make(map[string]uint64)
	for b = b[1:]; len(b) > 0; {
		n, used := binary.Uvarint(b)
		if used <= 0 || n == 0 || n > MaxName || len(b) < used+int(n)+8 {
			return errors.New("the boot numbers are truncated")
		}
		heard[string(b[used:used+int(n)])] = binary.BigEndian.Uint64(b[used+int(n):])
		b = b[used+int(n)+8:]
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for name, boot := range heard {
		r.bootLocked(name, boot)
	}
	return nil
}
