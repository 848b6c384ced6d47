package cli

import "fmt"

const (
	DefaultGRPC  = "127.0.0.1:7070" // where commands look for a node
	DefaultAdmin = "127.0.0.1:7090"
	AnyPort      = "127.0.0.1:0"
)

// ForFlag returns err with the flag's name in front, or nil if err is nil.
func ForFlag(flag string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("--%s: %w", flag, err)
}
