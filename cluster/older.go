package cluster

// WithoutCalendarWindows returns no names.
//
// Deprecated: every release that can be a member supports calendar windows.
func (n *Node) WithoutCalendarWindows() []string { return nil }
