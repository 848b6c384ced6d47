package main

import (
	"bufio"
	"net"
	"os"
	"regexp"
	"testing"
)

// If clients take all file descriptors, others have to wait, and the gateway logs a warning from time to time.
func TestGatewayWithoutDescriptorsWarns(t *testing.T) {
	t.Parallel()
	cmd := process(t)
	cmd.Path = "/bin/sh"
	cmd.Args = []string{"sh", "-c", `ulimit -n 50; exec "$0" "$@"`, os.Args[0]}
	cmd.Args = append(cmd.Args, services(t)["gateway"]...)
	stderr, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = cmd.Process.Kill(); _ = cmd.Wait() }()
	log := bufio.NewScanner(stderr)
	await := func(what string) string {
		pattern := regexp.MustCompile(what)
		for log.Scan() {
			if m := pattern.FindStringSubmatch(log.Text()); m != nil {
				return m[1]
			}
		}
		t.Fatalf("no line of the log matches %s", what)
		return ""
	}
	listen := await(`msg=ready listen=(\S+)`)
	for range 60 {
		conn, err := net.Dial("tcp", listen)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
	}
	await(`level=WARN msg="cannot accept connections.* error=.*(too many open files)`)
}
