package limiter

import "slices"

// leaseDetails are what only some leases have. They are immutable, so all versions of a lease share
// them. leasetext.go has their stored form.
type leaseDetails struct {
	// meters are those that the acquisition named, so that renewals and the settlement don't depend on
	// what the policy says later. A lease that was adopted, or read from files of release 0.1.0, has none.
	meters []leasedMeter
	// periods are those of the key, or of the meter if the lease is a meter's reservation. dated says that
	// they were noted, because the tier or one of its meters has a calendar window.
	periods leasePeriods
	dated   bool
	// attachments are from a later release, and are passed on as they came: see extension.go.
	attachments string
}

// A leasedMeter is a meter that the acquisition of a lease has named.
type leasedMeter struct {
	name string
	// Units is what the lease reserved; with 0 it has no reservation. Period and Tick are those of the
	// meter's sliding windows at the time.
	Taken
	periods leasePeriods
}

// leaseDetails returns the details of a lease that ev has decided together with meters, or nil if it
// needs none. reserved says whether the meters' costs were taken.
func (ev *evaluation) leaseDetails(meters []meterTally, reserved bool) *leaseDetails {
	if len(meters) == 0 && !ev.tier.anyCalendar {
		return nil
	}
	d := &leaseDetails{meters: make([]leasedMeter, len(meters)), dated: ev.tier.anyCalendar}
	if d.dated {
		d.periods = ev.calendar.periods()
	}
	for i := range meters {
		m, tier := &d.meters[i], meters[i].ev.tier
		m.name, m.Period, m.Tick = tier.meter, uint32(tier.longest), uint32(tier.quantum)
		if reserved {
			m.Units = uint32(meters[i].Cost)
		}
		if tier.hasCalendar {
			m.periods = meters[i].ev.calendar.periods()
		}
	}
	return d
}

// reservationDetails returns the details of a reservation in the record that ev has decided for, or nil.
func (ev *evaluation) reservationDetails() *leaseDetails {
	if !ev.tier.hasCalendar {
		return nil
	}
	return &leaseDetails{periods: ev.calendar.periods(), dated: true}
}

// meters returns the meters that l lists.
func (l *Lease) meters() []leasedMeter {
	if l.details == nil {
		return nil
	}
	return l.details.meters
}

// meter returns the meter of that name that l lists, or the zero value.
func (l *Lease) meter(name string) leasedMeter {
	if i := slices.IndexFunc(l.meters(), func(m leasedMeter) bool { return m.name == name }); i >= 0 {
		return l.meters()[i]
	}
	return leasedMeter{}
}

// reservedNothingOf reports whether l lists meters, but no reservation of this one.
func (l *Lease) reservedNothingOf(name string) bool {
	return len(l.meters()) > 0 && l.meter(name).Units == 0
}

// periods returns the day and the month in which l counts. dated is false if they weren't recorded, either
// because a renewal has restored the lost lease, or because its tier and meters have no calendar windows.
func (l *Lease) periods() (all leasePeriods, dated bool) {
	if l.details == nil {
		return all, false
	}
	return l.details.periods, l.details.dated
}
