//go:build cluster

package policies

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/go-plugin"
	"google.golang.org/grpc"
	"google.golang.org/grpc/encoding"
	"google.golang.org/protobuf/proto"

	"github.com/ssmr/ssmr/plugins/placement"
	"github.com/ssmr/ssmr/plugins/placement/placementpb"
)

// The test binary also serves as the placement plugin. The name under which it is started is the plugin's version,
// and selects its behavior.
func TestMain(m *testing.M) {
	if os.Getenv(placement.Handshake.MagicCookieKey) != "" {
		serve(filepath.Base(os.Args[0]))
		return
	}
	m.Run()
}

func serve(version string) {
	if version == "ends" {
		fmt.Fprintln(os.Stderr, "this program ends")
		os.Exit(3)
	}
	p := &broken{version: version}
	plugin.Serve(&plugin.ServeConfig{
		HandshakeConfig: placement.Handshake,
		Plugins:         plugin.PluginSet{placement.ServiceName: &placement.Service{Policy: p}},
		GRPCServer: func(opts []grpc.ServerOption) *grpc.Server {
			return grpc.NewServer(append(opts, grpc.ForceServerCodec(codec{encoding.GetCodec("proto"), p}))...)
		},
	})
}

// broken is a placement policy that misbehaves according to its mode, and otherwise places every object in
// partition 2.
type broken struct {
	version string // also selects the mode
	mark    string // identifies the plugin's child processes
}

func (p *broken) Name() string    { return "broken" }
func (p *broken) Version() string { return p.version }

func (p *broken) Initialize(options placement.Options) error {
	p.mark = options["mark"]
	return nil
}

// Configure accepts any table. In the mode "deaf" it never returns.
func (p *broken) Configure(placement.Options, placement.Table) (placement.Policy, error) {
	if p.version == "deaf" {
		select {}
	}
	return p, nil
}

func (p *broken) Place(_ context.Context, b *placement.Batch) ([]placement.Placement, error) {
	out := make([]placement.Placement, len(b.Objects))
	for i := range out {
		out[i] = placement.Placement{Partition: 2, Reason: "two"}
	}
	switch p.version {
	case "crash":
		os.Exit(2)
	case "panic":
		panic("nonsense")
	case "hang":
		select {}
	case "stop":
		_ = syscall.Kill(os.Getpid(), syscall.SIGSTOP)
	case "slow":
		time.Sleep(3 * time.Second)
	case "unknown":
		for i := range out {
			out[i].Partition = 4711
		}
	case "scatter":
		for i := range out {
			if b.DryRun { // a version that is tried must be told so
				out[i].Partition = b.Objects[i].Home
			}
		}
	case "count":
		return out[1:], nil
	case "status":
		return nil, errors.New("not today")
	case "huge":
		out[0].Reason = strings.Repeat("x", 100<<20)
	case "prints":
		for range 100 {
			fmt.Println("printed", strings.Repeat("x", 1000))
		}
	case "flood":
		for range 1_000_000 {
			_, _ = os.Stderr.WriteString("flood\n")
		}
	case "fork":
		for range 5 {
			_ = exec.Command("/bin/sh", "-c", "sleep 1000 && echo "+p.mark).Start()
		}
		os.Exit(2)
	}
	return out, nil
}

// codec is a gRPC codec that encodes Place responses as invalid protobuf in the mode "garbage".
type codec struct {
	encoding.Codec
	policy *broken
}

func (c codec) Marshal(v any) ([]byte, error) {
	if _, ok := v.(*placementpb.PlaceResponse); ok && c.policy.version == "garbage" {
		return []byte{0xff, 0xff, 0xff, 0xff, 0x01, 0x02}, nil
	}
	return proto.Marshal(v.(proto.Message))
}

func (codec) Name() string { return "proto" }

func (codec) Unmarshal(b []byte, v any) error { return proto.Unmarshal(b, v.(proto.Message)) }

// install creates a symbolic link to the test binary in dir for each plugin name.
func install(t *testing.T, dir string, names ...string) {
	t.Helper()
	self, err := os.Executable()
	if err == nil {
		err = os.MkdirAll(dir, 0o755)
	}
	for _, name := range names {
		if err == nil {
			err = os.Symlink(self, filepath.Join(dir, name))
		}
	}
	if err != nil {
		t.Fatal(err)
	}
}
