package ownership

// DisturbAll makes the next event take the general path for every partition.
func (m *Machine) DisturbAll() { m.disturbAll() }

// CountUnsteady returns how many partitions the next tick evaluates.
func (m *Machine) CountUnsteady() (n int) {
	for range m.unsteady {
		n++
	}
	return n
}

// KeptLogBytes returns how much memory the logs of all held partitions take, with their spare room.
func (m *Machine) KeptLogBytes() (bytes int) {
	for i := range m.parts {
		if h := m.parts[i].holding; h != nil {
			bytes += m.keptBytes(&m.parts[i]) + (cap(h.log.segments)-len(h.log.segments))*new(LogSegment).size()
		}
	}
	return bytes
}
