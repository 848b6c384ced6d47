// Package peer is the gRPC transport between a cluster's nodes. It alone knows the protocol between
// nodes, peer.proto. It decides nothing: [Transport.Send] and [Transport.Forward] take what is to
// be sent, and a [Handler] gets what arrives.
//
// # Connections and streams
//
// Each node dials every other one. It opens three connections, with one gRPC stream on each, so that none of the three kinds of
// traffic waits for another:
//
//	stream        carries                                        from whom to whom
//	frames        heartbeats, votes, pledges; may be lost        to the node that has dialled
//	replication   states of partitions, changes, their acks      to the node that has dialled
//	calls         requests of clients for the other node         from the node that has dialled; answers come back
//
// So there are six streams between two nodes. When one ends, a dialer opens it again, for as long as the other node
// is a member, and for up to a minute afterwards. The members are those that the latest call of [Transport.SetPeers]
// has named. The node that was dialled sends something on each stream at least every second or so: if nothing comes
// for some seconds, the node that has dialled closes the stream and dials again.
//
// The connection for frames also carries the probes that find a slow node: see probe.go.
//
// Frames and replication batches go to the node that has dialled, as a gRPC client reads all that had arrived when a connection
// broke, and a gRPC server may lose the end of it. What a node sent just before it died is what the copies of its partitions
// need.
//
// # Proof of the secret
//
// Each connection begins with a call in which both sides prove that they have the cluster secret: see prove.go. The port
// serves nothing else on a connection before that: see callers.go. Later messages carry no proof, and cost nothing more.
//
// # Hello
//
// Each side begins a stream with a hello. It has the node's name, the number of its process (boot), its release, the version of the
// protocol, the fingerprint of the key file, and whom the node expects at the other end. Nodes that do not fit together refuse
// each other and log why: an address may have come to belong to another node.
//
// The process of a node has ended for certain if every stream to and from it has ended and a connection that was dialled
// afterwards was refused. Handler.ProcessEnded is then called, within milliseconds. Silence proves nothing.
//
// # Frames and replication batches
//
// A frame has all that a node tells another at one moment about who holds which partition. A replication batch has states of
// partitions, changes and acknowledgements. Here both are called messages. Each has a stamp, the time by its sender's clock. They
// wait in an outbox for their stream, and those that have gathered share one gRPC message, an envelope. A large message is sent
// in chunks, and small ones go between them, but never one that is about the same partition as the large one.
//
// A node that reads too slowly holds up nobody: when the outbox is full, messages are dropped. Frames are sent again soon. Of
// changes none may be missing, so the replication stream ends, begins anew, and Handler.ReplicationRestarted is called.
//
// # The life of a forwarded call
//
// A node gets a check for a key whose partition another node holds. It passes the check as a [Call] to Transport.Forward. The
// forwarder of the other node queues it, and sends it together with other calls of that moment. On the other
// side answerSender.decide passes them to Handler.Decide. The answers go back together too, and the forwarder finds the caller
// of each by its id. A client that sends batches has only a limited number of calls in flight: see flow.go.
//
// Each call gets one answer, and the caller never waits past its deadline. The answer is what was decided; or Undecided, when
// the call was certainly not decided and may be sent to another node; or Unknown, when it was sent and no answer came. Clocks of
// nodes differ, so a call is sent with the time that is left for it. The receiver subtracts what the message took longer than
// the quickest one, and does not decide a call that comes too late.
//
// Calls over several keys have a Group. Its calls are sent one after the other, but perhaps in two messages, and the Handler must not
// rely on getting all of them. Once all holders have allowed such a call, [Transport.Keep] tells them so.
//
// API keys are never sent: a call names its key by hashes.
//
// # Locks
//
// Each type says what its mu guards. A method whose name ends in Locked needs that lock, and all others take it themselves.
// Transport.mu comes before node.mu. The Handler is called without either.
//
// # Upgrades
//
// Nodes of this release and of the previous one form one cluster, and [Protocol] stays the same.
// Nodes of earlier releases are rejected: see older.go.
//
// A new field needs nothing if older nodes may ignore it. Anything else needs an ability: a name
// that a node announces in its hello. Nodes must use the new feature only while no member lacks the
// ability. An older node may still join later, and it loses its copy of a partition if it gets a
// kind of change or lease that it doesn't know. So states and changes must stay readable for it.
package peer
