package secure

import (
	"crypto/tls"
	"encoding/binary"
	"net"
)

// Server returns the server's side of TLS on a connection that a caller opened. The port must be encrypted.
func (g *Guard) Server(raw net.Conn) *tls.Conn {
	if !g.Nodes { // the connections of nodes take no turns
		raw = &recordConn{Conn: raw}
	}
	return tls.Server(raw, g.TLS())
}

// A recordConn makes crypto/tls read the header of each record, and then its body. The gRPC port lets busy connections take turns
// only before such short reads, and crypto/tls by itself asks for 512 bytes or more. Without it, beside 50 clients that send without
// a pause, 28 of a gateway's 91 checks over TLS had no answer within a second; with it all of 764 had one.
type recordConn struct {
	net.Conn
	header [recordHeader]byte
	have   int // bytes of the header that were read
	left   int // bytes of the record's body that were not read yet
}

const recordHeader = 5

// Read reads no further than the end of the header, or of the body.
func (c *recordConn) Read(p []byte) (int, error) {
	if c.left > 0 {
		n, err := c.Conn.Read(p[:min(len(p), c.left)])
		c.left -= n
		return n, err
	}
	n, err := c.Conn.Read(p[:min(len(p), recordHeader-c.have)])
	copy(c.header[c.have:], p[:n])
	if c.have += n; c.have == recordHeader {
		c.have, c.left = 0, int(binary.BigEndian.Uint16(c.header[3:]))
	}
	return n, err
}
