package gossip

import (
	"encoding/binary"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"
)

// MaxName is the longest name of a member, in bytes.
const MaxName = 128

// maxMeta is how much metadata a gossip message has room for, in bytes.
const maxMeta = 512

// maxZone is the longest name of a zone, in bytes.
const maxZone = 63

var zoneName = regexp.MustCompile(`^[A-Za-z0-9._-]*$`)

// A Meta describes a member to all others.
type Meta struct {
	Name     string // stays the same over restarts; 1 to MaxName bytes of UTF-8
	Boot     uint64 // of two processes with one name the newer one has the higher number
	Draining bool   // it is about to leave

	Peer, GRPC, Admin string // host:port where others reach these services
	Gossip            string // IP:port of its gossip; filled in by Members, never sent

	// Members that differ in one of these refuse each other.
	Protocol uint16 // the protocol between nodes
	Ring     uint64 // fingerprint of the ring's configuration
	Keys     uint64 // fingerprint of the identity and routing keys

	Policy uint64 // fingerprint of the policy file; it may differ, and operators see it

	AllowsAside bool // it lets the cluster set a slow node aside
	WantsAside  bool // it is such a node

	InheritedName bool // Name is from its data directory, and is not its hostname

	Zone string // see CheckZone; "" if it has none

	oldRelease    bool // it can't prove that it has the cluster secret
	knowsOldNodes bool // see Gossip.announceOldNodes
}

// metaFormat is the first byte of encoded metadata. New fields are added at the end, where older nodes ignore them. Any
// other change needs another byte, and nodes with different bytes cannot form a cluster.
const metaFormat = 1

// The bits of the second byte. Nodes ignore those that they don't know.
const (
	flagDraining = 1 << iota
	flagAllowsAside
	flagWantsAside
	flagZone // the zone follows the addresses
	flagInheritedName
	flagCanProve
	flagKnowsOldNodes
)

// encode returns the metadata as it is sent, without Gossip. It returns an error that names the field if the name is not valid,
// or if the result would have more than maxMeta bytes.
func (m Meta) encode() ([]byte, error) {
	if err := checkName(m.Name); err != nil {
		return nil, err
	}
	var flags byte
	if m.Draining {
		flags |= flagDraining
	}
	if m.AllowsAside {
		flags |= flagAllowsAside
	}
	if m.WantsAside {
		flags |= flagWantsAside
	}
	if m.InheritedName {
		flags |= flagInheritedName
	}
	if !m.oldRelease {
		flags |= flagCanProve
	}
	if m.knowsOldNodes {
		flags |= flagKnowsOldNodes
	}
	texts := []string{m.Name, m.Peer, m.GRPC, m.Admin}
	if m.Zone != "" {
		flags |= flagZone
		texts = append(texts, m.Zone)
	}
	b := []byte{metaFormat, flags}
	b = binary.BigEndian.AppendUint16(b, m.Protocol)
	for _, n := range []uint64{m.Boot, m.Ring, m.Keys, m.Policy} {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	for _, s := range texts {
		b = binary.AppendUvarint(b, uint64(len(s)))
		b = append(b, s...)
	}
	if len(b) > maxMeta {
		return nil, fmt.Errorf("peer, grpc, admin: the addresses and the name are too long: metadata of %d bytes, at most %d fit", len(b), maxMeta)
	}
	return b, nil
}

// decodeMeta decodes the result of encode, also that of newer versions. Gossip stays empty, and the result does not refer to b.
// It returns an error if b has another format, is cut short, or has a name that is not valid.
func decodeMeta(b []byte) (Meta, error) {
	const fixed = 2 + 2 + 4*8
	if len(b) == 0 || b[0] != metaFormat {
		return Meta{}, errors.New("the gossip metadata has a format that this version cannot read")
	}
	if len(b) < fixed {
		return Meta{}, errors.New("the gossip metadata is truncated")
	}
	m := Meta{
		Draining: b[1]&flagDraining != 0,
		Protocol: binary.BigEndian.Uint16(b[2:]),
		Boot:     binary.BigEndian.Uint64(b[4:]),
		Ring:     binary.BigEndian.Uint64(b[12:]),
		Keys:     binary.BigEndian.Uint64(b[20:]),
		Policy:   binary.BigEndian.Uint64(b[28:]),

		AllowsAside: b[1]&flagAllowsAside != 0,
		WantsAside:  b[1]&flagWantsAside != 0,

		InheritedName: b[1]&flagInheritedName != 0,

		oldRelease:    b[1]&flagCanProve == 0,
		knowsOldNodes: b[1]&flagKnowsOldNodes != 0,
	}
	texts := []*string{&m.Name, &m.Peer, &m.GRPC, &m.Admin}
	if b[1]&flagZone != 0 {
		texts = append(texts, &m.Zone)
	}
	b = b[fixed:]
	for _, s := range texts {
		n, used := binary.Uvarint(b)
		if used <= 0 || n > uint64(len(b)-used) {
			return Meta{}, errors.New("the gossip metadata is truncated")
		}
		*s = string(b[used : used+int(n)])
		b = b[used+int(n):]
	}
	if err := checkName(m.Name); err != nil {
		return Meta{}, err
	}
	if err := CheckZone(m.Zone); err != nil {
		return Meta{}, fmt.Errorf("zone: %w", err)
	}
	return m, nil
}

// CheckZone returns an error unless zone is empty or a valid name. It accepts every value of a Kubernetes label.
func CheckZone(zone string) error {
	if len(zone) > maxZone {
		return fmt.Errorf("has %d bytes, at most %d are allowed", len(zone), maxZone)
	}
	if !zoneName.MatchString(zone) {
		return fmt.Errorf("is %q, must have only letters, digits, hyphens, underscores and dots, as in eu-west-1a", zone)
	}
	return nil
}

// checkName returns an error unless name is 1 to MaxName bytes of valid UTF-8.
func checkName(name string) error {
	switch {
	case name == "":
		return errors.New("name: is missing")
	case len(name) > MaxName:
		return fmt.Errorf("name: has %d bytes, at most %d are allowed", len(name), MaxName)
	case !utf8.ValidString(name):
		return errors.New("name: is not valid UTF-8")
	}
	return nil
}

// incompatible returns an error that lists in what two members differ that must agree, or nil.
func incompatible(ours, theirs Meta) error {
	var differ []string
	if ours.Protocol != theirs.Protocol {
		differ = append(differ, fmt.Sprintf("protocol version (ours %d, theirs %d)", ours.Protocol, theirs.Protocol))
	}
	if ours.Ring != theirs.Ring {
		differ = append(differ, fmt.Sprintf("ring configuration (ours %016x, theirs %016x)", ours.Ring, theirs.Ring))
	}
	if ours.Keys != theirs.Keys {
		differ = append(differ, fmt.Sprintf("key file (fingerprint ours %016x, theirs %016x)", ours.Keys, theirs.Keys))
	}
	if differ == nil {
		return nil
	}
	return errors.New("the nodes differ in " + strings.Join(differ, ", "))
}
