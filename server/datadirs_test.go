package server_test

import (
	"archive/zip"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/overten/sluice/cluster"
	"github.com/overten/sluice/limiter"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	"github.com/overten/sluice/server"
	"github.com/overten/sluice/server/internal/port/rpc"
)

var saveRelease = flag.String("save-release", "", "the `binary` of a release, whose data directory is added to "+releasesDir)

// releasesDir has a folder for each release, which saveDataDir has written. It contains:
//
//	data.zip     a data directory that the release's binary wrote
//	policy.yaml  the policy of that node
//	report.json  what the same binary reported after a restart on that directory
//
// The releases are no longer built, so these files must never change.
const releasesDir = "testdata/releases"

// The name and the cluster secret of the node that wrote the directories.
const (
	savedName   = "saved"
	savedSecret = "not a secret: this is test data"
)

// A releaseReport is the content of report.json.
type releaseReport struct {
	Stopped time.Time    `json:"stopped"` // when the node had written its last file
	Calls   []reportCall `json:"calls"`
}

// A reportCall is a gRPC call and the release's response, both in protobuf's JSON format.
type reportCall struct {
	At       time.Time       `json:"at"`
	Method   string          `json:"method"` // as in /sluice.v1.RateLimiterService/Check
	Request  json.RawMessage `json:"request"`
	Response json.RawMessage `json:"response"`
}

// A node that opens a release's data directory must respond as that release did.
func TestDataDirectoriesOfReleasesOpen(t *testing.T) {
	if *saveRelease != "" {
		saveDataDir(t, *saveRelease)
	}
	releases := must(os.ReadDir(releasesDir))
	if len(releases) == 0 {
		t.Fatalf("%s is empty", releasesDir)
	}
	for _, release := range releases {
		t.Run(release.Name(), func(t *testing.T) {
			inBubble(t, func(t *testing.T) { replayReport(t, filepath.Join(releasesDir, release.Name())) })
		})
	}
}

// replayReport starts a node on a copy of a release's data directory, and repeats the report's calls.
func replayReport(t *testing.T, release string) {
	var report releaseReport
	if err := json.Unmarshal(must(os.ReadFile(filepath.Join(release, "report.json"))), &report); err != nil {
		t.Fatal(err)
	}
	// The node starts later than the release did, so the ages in its responses show that it
	// accounts for the time since the stop.
	started, wallAtStart := time.Now(), report.Calls[0].At.Add(time.Minute)
	wall := func() time.Time { return wallAtStart.Add(time.Since(started)) }
	node := startOnSavedData(t, release, report.Stopped, wall)
	time.Sleep(2 * time.Second) // the node looks up the keys of organization-keys

	ports := nodePorts{dialGRPC(t, node.Addr()), dialGRPC(t, node.AdminAddr())}
	fields := slices.Concat(countFields, layoutFields)
	for _, call := range report.Calls {
		if call.Method == releaseMethod {
			fields = countFields // today's node may record a release differently
		}
		request, want := messagesOf(call.Method)
		parseJSON(t, call.Request, request)
		parseJSON(t, call.Response, want)
		got := ports.invoke(t, call.Method, request)
		if differences := compareFields(fields, want, got, wall().Sub(call.At)); len(differences) > 0 {
			t.Errorf("%s %v:\n%s", call.Method, request, strings.Join(differences, "\n"))
		}
	}
	if damage := node.Cluster().Reporter().Disk().Damage; damage != "" {
		t.Errorf("the node reports damage: %s", damage)
	}
}

// startOnSavedData starts a node whose wall clock is wall, and waits until it serves.
func startOnSavedData(t *testing.T, release string, stopped time.Time, wall func() time.Time) *member {
	dir := t.TempDir()
	dataDir, policyFile := filepath.Join(dir, "data"), filepath.Join(dir, "policy.yaml")
	unzipDataDir(t, filepath.Join(release, "data.zip"), dataDir, stopped)
	writePolicy(t, policyFile, string(must(os.ReadFile(filepath.Join(release, "policy.yaml")))), listen(t))

	c := newNodes(t)
	c.partitions = server.Partitions
	clock := rpc.NewClock()
	return c.start(savedName, func(config *server.Config) {
		config.Secret, config.PolicyFile, config.Admin = []byte(savedSecret), policyFile, "127.0.0.1:0"
		config.Cluster = &cluster.Config{
			Name: savedName, Peer: "127.0.0.1:0", Gossip: "127.0.0.1:0", DataDir: dataDir, BootstrapAfter: time.Millisecond,
		}
		config.Clock = func() (limiter.Instant, time.Time) {
			now, _ := clock()
			return now, wall()
		}
	})
}

// unzipDataDir extracts a data directory, and sets the files' modification time, which nodes read.
func unzipDataDir(t *testing.T, archive, to string, modified time.Time) {
	files := must(zip.OpenReader(archive))
	defer files.Close()
	if err := os.CopyFS(to, files); err != nil {
		t.Fatal(err)
	}
	for _, file := range must(os.ReadDir(to)) {
		if err := os.Chtimes(filepath.Join(to, file.Name()), modified, modified); err != nil {
			t.Fatal(err)
		}
	}
}

// writePolicy writes a policy file in which $application is the address of a lookup endpoint, and
// serves that endpoint on lis. It knows one key, whose organization is suspended.
func writePolicy(t *testing.T, path, text string, lis net.Listener) {
	application := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = fmt.Fprintf(w, `{"keys": {%q: {"organization": {"id": "suspended", "tier": "sliding", "status": "suspended"}}}}`,
			hexSHA256(lookedUpMember))
	})}
	go func() { _ = application.Serve(lis) }()
	t.Cleanup(func() { _ = application.Close() })
	if err := os.WriteFile(path, []byte(strings.ReplaceAll(text, "$application", lis.Addr().String())), 0o600); err != nil {
		t.Fatal(err)
	}
}

// nodePorts are the connections to a node's gRPC port and admin port.
type nodePorts struct{ grpc, admin *grpc.ClientConn }

// invoke calls a method on the port that serves it.
func (p nodePorts) invoke(t *testing.T, method string, request proto.Message) proto.Message {
	t.Helper()
	conn := p.grpc
	if strings.HasPrefix(method, "/sluice.admin.") {
		conn = p.admin
	}
	_, response := messagesOf(method)
	if err := conn.Invoke(t.Context(), method, request, response); err != nil {
		t.Fatalf("%s %v: %v", method, request, err)
	}
	return response
}

// messagesOf returns an empty request and an empty response of a gRPC method.
func messagesOf(method string) (request, response proto.Message) {
	name := protoreflect.FullName(strings.ReplaceAll(method[1:], "/", "."))
	descriptor := must(protoregistry.GlobalFiles.FindDescriptorByName(name)).(protoreflect.MethodDescriptor)
	empty := func(d protoreflect.MessageDescriptor) proto.Message {
		return must(protoregistry.GlobalTypes.FindMessageByName(d.FullName())).New().Interface()
	}
	return empty(descriptor.Input()), empty(descriptor.Output())
}

func parseJSON(t *testing.T, text []byte, into proto.Message) {
	t.Helper()
	if err := protojson.Unmarshal(text, into); err != nil {
		t.Fatal(err)
	}
}

// The fields of responses whose values come from the data directory.
var (
	countFields = strings.Fields(`
		identity found status exactness windows meters name limit used remaining calendar ends_unix reserved
		leases run_id task_id request_id request_cost without_slot tier age_ms expires_in_ms
		released settled meters_settled`)
	layoutFields = []string{"history", "units", "tombstones"} // the individual hits and finished runs
)

// compareFields returns a line for each of the fields that differs between two responses. got was
// returned later than want, by the time elapsed.
func compareFields(fields []string, want, got proto.Message, elapsed time.Duration) (differences []string) {
	const tolerance = 10_000 // in milliseconds, because the release ran on the real clock
	sortLeases(want)
	sortLeases(got)
	wanted, found := make(map[string]any), make(map[string]any)
	flatten(wanted, fields, "", want.ProtoReflect())
	flatten(found, fields, "", got.ProtoReflect())
	all := maps.Clone(wanted)
	maps.Copy(all, found)
	for _, path := range slices.Sorted(maps.Keys(all)) {
		w, f := wanted[path], found[path]
		equal := w == f
		if strings.HasSuffix(path, "_ms") && w != nil && f != nil {
			// A lease doesn't expire while its node is stopped, so only ages have grown.
			if strings.HasSuffix(path, ".age_ms") {
				w = w.(int64) + elapsed.Milliseconds()
			}
			equal = max(w.(int64)-f.(int64), f.(int64)-w.(int64)) < tolerance
		}
		if !equal {
			differences = append(differences, fmt.Sprintf("%s is %v, want %v", path, f, w))
		}
	}
	return differences
}

// sortLeases orders an inspected key's leases by run. Nodes order them by their age in milliseconds,
// so two leases of the same millisecond can change places between calls.
func sortLeases(response proto.Message) {
	if inspected, ok := response.(*adminv1.InspectResponse); ok {
		slices.SortFunc(inspected.Leases, func(a, b *adminv1.Lease) int { return strings.Compare(a.RunId, b.RunId) })
	}
}

// flatten adds the named fields of m to values, by their paths. Unsigned numbers become int64.
func flatten(values map[string]any, fields []string, path string, m protoreflect.Message) {
	m.Range(func(field protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		if !slices.Contains(fields, string(field.Name())) {
			return true
		}
		name := path + "." + string(field.Name())
		switch kind := field.Kind(); {
		case field.IsList():
			for i := range v.List().Len() {
				flatten(values, fields, fmt.Sprintf("%s[%d]", name, i), v.List().Get(i).Message())
			}
		case kind == protoreflect.Uint32Kind || kind == protoreflect.Uint64Kind:
			values[name] = int64(v.Uint())
		default:
			values[name] = v.Interface()
		}
		return true
	})
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
