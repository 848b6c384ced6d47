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
