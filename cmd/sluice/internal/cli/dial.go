package cli

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/spf13/pflag"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/internal/secure/securerpc"
	"github.com/overten/sluice/internal/socket/address"
)

// Target returns the options to check the address of a node with. The address needs no port if these flags turn on
// TLS. usualPort is the port that an error suggests.
func (f *DialFlags) Target(usualPort string) address.TargetOptions {
	return address.TargetOptions{UsualPort: usualPort, AnyPort: f.Encrypted || f.CA != "" || f.Cert != "" || f.Name != ""}
}

// DialFlags configure how a command connects to a node's port.
type DialFlags struct {
	secure.Dialer
	prefix string              // of the flags' names
	Opened *secure.Credentials // set by open; nil: the connection is in plain text
}

// Add defines the flags on to, with prefix before their names.
func (f *DialFlags) Add(to *pflag.FlagSet, prefix string) {
	f.prefix = prefix
	AddDialer(to, &f.Dialer, prefix, "the node")
	to.StringVar(&f.TokenFile, prefix+"token-file", "", "`file` with the bearer token to send to the node")
}

// AddDialer defines the flags for TLS of d, with prefix before their names. server names whom d connects to in the help texts.
func AddDialer(to *pflag.FlagSet, d *secure.Dialer, prefix, server string) {
	to.BoolVar(&d.Encrypted, prefix+"tls", false, "connect to "+server+" with TLS, trusting the system's CAs")
	to.StringVar(&d.CA, prefix+"tls-ca", "", "PEM `file` with the CA that verifies "+server+"'s certificate. Turns on TLS")
	to.StringVar(&d.Cert, prefix+"tls-cert", "", "PEM `file` with the client certificate to present to "+server)
	to.StringVar(&d.Key, prefix+"tls-key", "", "PEM `file` with the private key for --"+prefix+"tls-cert")
	to.StringVar(&d.Name, prefix+"tls-name", "", "`name` to expect in "+server+"'s certificate (default the host in the address)")
}

// open reads the files for TLS and the token, and sets f.opened. token is nil without a file for it. An error names each flag whose
// file is missing or wrong. If a file changes later and is of no use then, that goes to log. It connects to nothing.
func (f *DialFlags) open(log *slog.Logger) (token func() string, err error) {
	if err := CheckCredentials(f.prefix, f.CA, f.Cert, f.Key, TokenFile(f.prefix+"token-file", f.TokenFile)); err != nil {
		return nil, err
	}
	if f.Opened, err = f.Open(log); err != nil {
		return nil, fmt.Errorf("TLS: %w", err)
	}
	token, err = f.Token()
	return token, ForFlag(f.prefix+"token-file", err)
}

// Reload reads the files for TLS and the token again, and returns why any were rejected.
func (f *DialFlags) Reload() error {
	_, err := f.Token() // only a check, because calls pick up a valid token by themselves
	err = ForFlag(f.prefix+"token-file", err)
	if f.Opened != nil {
		err = errors.Join(err, f.Opened.Reload())
	}
	return err
}

// ClientOptions reads the files for TLS and the token, sets f.opened, and returns the options for the Go client. After an error
// the options must not be used. log is told if a file changes later and is of no use then.
func (f *DialFlags) ClientOptions(log *slog.Logger) ([]client.Option, error) {
	token, err := f.open(log)
	options := []client.Option{client.WithDialOptions(securerpc.OptionsOf(f.Opened)...)}
	if token != nil {
		options = append(options, client.WithToken(token))
	}
	return options, err
}

// grpcOptions reads the files for TLS and the token, sets f.opened, and returns the options for grpc.NewClient: plain text unless
// the flags ask for TLS. After an error the options must not be used.
func (f *DialFlags) grpcOptions() ([]grpc.DialOption, error) {
	token, err := f.open(slog.Default())
	options := append([]grpc.DialOption{grpc.WithTransportCredentials(insecure.NewCredentials())}, securerpc.OptionsOf(f.Opened)...)
	if token != nil {
		options = append(options, grpc.WithPerRPCCredentials(client.Token(token)))
	}
	return options, err
}
