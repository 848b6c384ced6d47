package config

// Memory limits what all clients together can make the gateway hold, in bytes. 0 means the default.
type Memory struct {
	// Prompts is for the bodies that routes with Usage buffer. The default is 256 MiB.
	Prompts int64
	// Connections is for connections and HTTP/2 streams that have no request at the upstream. The
	// default is 512 MiB.
	Connections int64
}

const (
	DefaultPromptMemory     = 256 << 20
	DefaultConnectionMemory = 512 << 20
	minMemory               = 1 << 20
)

func (m Memory) problems() (found []problem) {
	check := func(field string, bytes int64) {
		if bytes != 0 && bytes < minMemory {
			found = append(found, problem{Field: field, Text: "must be at least 1MiB"})
		}
	}
	check("memory.prompts", m.Prompts)
	check("memory.connections", m.Connections)
	return found
}

// memory stores the sizes in the mapping f, which may be absent, in m.
func (d *decoder) memory(f field, m *Memory) {
	sizes, _ := d.Mapping(f, "prompts", "connections")
	d.size(sizes.Get("prompts"), &m.Prompts)
	d.size(sizes.Get("connections"), &m.Connections)
}

func (d *decoder) size(f field, to *int64) {
	if bytes, ok := d.Size(f); ok {
		*to = bytes
	}
}
