package placement

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"maps"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"

	"github.com/hashicorp/go-plugin"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/ssmr/ssmr/plugins/placement/placementpb"
)

// Handshake is the go-plugin handshake that ssmr-server and a plugin must agree on. The cookie is not a secret; it
// only stops people from running a plugin by hand.
var Handshake = plugin.HandshakeConfig{
	ProtocolVersion: 1, MagicCookieKey: "SSMR_PLACEMENT_POLICY", MagicCookieValue: "4f6d3b52-placement",
}

// ServiceName is the name under which a plugin registers its only go-plugin service.
const ServiceName = "policy"

// maxRequestBytes limits the size of a request that a plugin accepts. It must be large enough for all rows of a
// statement.
const maxRequestBytes = 128 << 20

// WindowBytes is the gRPC flow-control window of both sides. A fixed window stops gRPC from sending a
// bandwidth-estimation ping with each request.
const WindowBytes = 1 << 20

// Serve serves a policy to ssmr-server. It is the only call that a plugin's main function needs. It returns when
// the server stops the plugin, and exits the process if the server dies.
//
//	func main() { placement.Serve(byRegion{}) }
//
// The server logs each line of the plugin's standard error, tagged with the policy's name.
//
// Serve limits the process to one CPU and makes garbage collection less frequent, unless the environment sets
// GOMAXPROCS or GOGC. A policy whose calls take milliseconds may call runtime.GOMAXPROCS in Initialize.
func Serve(policy Policy) {
	if os.Getenv(Handshake.MagicCookieKey) == Handshake.MagicCookieValue {
		go exitOnEOF(os.Stdin)
	}
	tuneRuntime()
	plugin.Serve(&plugin.ServeConfig{
		HandshakeConfig: Handshake,
		Plugins:         plugin.PluginSet{ServiceName: &Service{Policy: policy}},
		GRPCServer: func(opts []grpc.ServerOption) *grpc.Server {
			return grpc.NewServer(append(opts, grpc.InitialWindowSize(WindowBytes), grpc.InitialConnWindowSize(WindowBytes), grpc.MaxRecvMsgSize(maxRequestBytes))...)
		},
	})
}

// pluginGCPercent is the default GOGC of a plugin. Compared with Go's default of 100, it uses a few more megabytes
// and runs a fifth as many garbage collections.
const pluginGCPercent = 500

// tuneRuntime configures the Go runtime for a plugin, which handles short requests and shares the machine's CPUs
// with the server. It defaults GOMAXPROCS to 1, so that a request is handled without waking other threads. Waking a
// thread costs more than most requests do.
func tuneRuntime() {
	if os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(1)
	}
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(pluginGCPercent)
	}
}

// exitOnEOF exits the process when stdin reaches EOF. The server holds the other end of the pipe, so EOF means that
// the server is gone.
func exitOnEOF(stdin io.Reader) {
	_, _ = io.Copy(io.Discard, stdin)
	os.Exit(0)
}

// Service adapts a Policy to go-plugin's GRPCPlugin interface. Serve uses it, and tests can use it to serve a
// policy in their own process.
type Service struct {
	plugin.NetRPCUnsupportedPlugin
	Policy Policy
}

// GRPCServer registers the policy with the gRPC server.
func (s *Service) GRPCServer(_ *plugin.GRPCBroker, srv *grpc.Server) error {
	placementpb.RegisterPolicyServer(srv, &policyServer{policy: s.Policy, tables: make(map[string]Policy)})
	return nil
}

// GRPCClient returns a placementpb.PolicyClient.
func (s *Service) GRPCClient(_ context.Context, _ *plugin.GRPCBroker, conn *grpc.ClientConn) (any, error) {
	return placementpb.NewPolicyClient(conn), nil
}

// maxTables limits the cache of per-table policies. The whole cache is cleared when it is full.
const maxTables = 1024

// policyServer implements the gRPC Policy service by calling a Policy.
type policyServer struct {
	placementpb.UnimplementedPolicyServer
	policy Policy

	mu     sync.Mutex        // guards tables
	tables map[string]Policy // results of Configure, by tableKey
}

// Describe initializes the policy with its options and returns its name and version.
func (s *policyServer) Describe(_ context.Context, r *placementpb.DescribeRequest) (*placementpb.DescribeResponse, error) {
	answer := &placementpb.DescribeResponse{Name: s.policy.Name(), Version: s.policy.Version()}
	switch i, ok := s.policy.(Initializer); {
	case ok:
		if err := i.Initialize(r.Options); err != nil {
			answer.Error = err.Error()
		}
	case len(r.Options) > 0:
		answer.Error = "policy does not accept any options"
	}
	if d, ok := s.policy.(Deterministic); ok { // after Initialize: it may depend on the options
		answer.Deterministic = d.Deterministic()
	}
	return answer, nil
}

// Configure validates a table's options and reports which optional interfaces the policy implements for the table.
func (s *policyServer) Configure(_ context.Context, r *placementpb.ConfigureRequest) (*placementpb.ConfigureResponse, error) {
	table := TableOf(r.Table)
	policy, err := s.configuredPolicy(r.Options, table)
	var wrong *OptionError
	switch {
	case errors.As(err, &wrong):
		return &placementpb.ConfigureResponse{Error: &placementpb.OptionError{Option: wrong.Option, Value: wrong.Value, Allowed: wrong.Allowed}}, nil
	case err != nil:
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	answer := &placementpb.ConfigureResponse{}
	if replacer, ok := policy.(Replacer); ok {
		answer.ReplaceColumns = replacer.ReplaceColumns(table)
	}
	if reader, ok := policy.(Reader); ok {
		answer.ReadColumns = &placementpb.ColumnNames{Names: reader.ReadColumns(table)}
	}
	if o, ok := policy.(Objectwise); ok {
		answer.Objectwise = o.Objectwise()
	}
	_, rebalances := policy.(Rebalancer)
	_, answer.Governs = policy.(Governor)
	answer.Rebalances = rebalances || answer.Governs
	if n, ok := policy.(Neighbor); ok {
		for _, near := range n.Near(table) {
			answer.Near = append(answer.Near, &placementpb.Near{Group: near.Group, Columns: near.Columns})
		}
	}
	return answer, nil
}

// configuredPolicy returns the policy for a table and its options, calling Configure on a cache miss.
func (s *policyServer) configuredPolicy(options map[string]string, table Table) (Policy, error) {
	c, ok := s.policy.(Configurer)
	if !ok {
		for name, value := range options {
			return nil, &OptionError{Option: name, Value: value, Allowed: "the policy takes no options"}
		}
		return s.policy, nil
	}
	key := tableKey(options, table)
	s.mu.Lock()
	known := s.tables[key]
	s.mu.Unlock()
	if known != nil {
		return known, nil
	}
	policy, err := c.Configure(options, table)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.tables) >= maxTables {
		clear(s.tables)
	}
	s.tables[key] = policy
	return policy, nil
}

func tableKey(options map[string]string, table Table) string {
	b := make([]byte, 0, 256)
	text := func(s string) {
		b = binary.AppendUvarint(b, uint64(len(s)))
		b = append(b, s...)
	}
	text(table.Name)
	b = binary.AppendUvarint(b, uint64(len(table.Columns)))
	for _, c := range table.Columns {
		text(c.Name)
		text(c.Type)
	}
	for _, names := range [][]string{table.Key, table.Group, {table.GroupName, table.Schema}} {
		b = binary.AppendUvarint(b, uint64(len(names)))
		for _, name := range names {
			text(name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(options)) {
		text(name)
		text(options[name])
	}
	return string(b)
}

// Place chooses partitions for new objects.
func (s *policyServer) Place(ctx context.Context, r *placementpb.PlaceRequest) (*placementpb.PlaceResponse, error) {
	batch := BatchOf(r)
	policy, err := s.policyForRequest(r.Options, *batch.Table)
	if err != nil {
		return nil, err
	}
	return callPolicy(ctx, policy, batch, Policy.Place)
}

// PlaceMany handles a stream of Place requests, one at a time. A request that omits the table or the partitions
// reuses those of the previous request.
func (s *policyServer) PlaceMany(stream grpc.BidiStreamingServer[placementpb.PlaceRequest, placementpb.PlaceResponse]) error {
	var policy Policy          // nil until the first request
	var table Table            // from the previous request
	var partitions []Partition // from the previous request
	for {
		r, err := stream.Recv()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		case r.GetTable() != nil || policy == nil:
			table = TableOf(r.GetTable())
			if policy, err = s.policyForRequest(r.Options, table); err != nil {
				return err
			}
		}
		if len(r.GetPartitions()) > 0 {
			partitions = partitionsOf(r.GetPartitions())
		}
		now := table // copy, because the policy may modify it
		answer, err := callPolicy(stream.Context(), policy, batchOf(&now, slices.Clone(partitions), r), Policy.Place)
		if err != nil {
			return err
		}
		if err := stream.Send(answer); err != nil {
			return err
		}
	}
}

// Replace chooses partitions for updated objects. It returns Unimplemented unless the policy is a Replacer.
func (s *policyServer) Replace(ctx context.Context, r *placementpb.PlaceRequest) (*placementpb.PlaceResponse, error) {
	batch := BatchOf(r)
	policy, err := s.policyForRequest(r.Options, *batch.Table)
	if err != nil {
		return nil, err
	}
	return callPolicy(ctx, policy, batch, func(p Policy, ctx context.Context, b *Batch) ([]Placement, error) {
		replacer, ok := p.(Replacer)
		if !ok {
			return nil, status.Error(codes.Unimplemented, "policy does not implement Replace")
		}
		return replacer.Replace(ctx, b)
	})
}

// policyForRequest is like configuredPolicy, but returns errors as a gRPC status.
func (s *policyServer) policyForRequest(options map[string]string, table Table) (Policy, error) {
	policy, err := s.configuredPolicy(options, table)
	if err != nil {
		return nil, status.Error(codes.FailedPrecondition, err.Error())
	}
	return policy, nil
}

// callPolicy invokes a method of the policy on the batch, and converts the result to a gRPC response. The ask
// callback selects the method, which is Place or Replace.
func callPolicy(ctx context.Context, policy Policy, batch *Batch, ask func(Policy, context.Context, *Batch) ([]Placement, error)) (*placementpb.PlaceResponse, error) {
	if n, ok := policy.(Neighbor); ok { // pad Near: the server may not know yet that the policy needs it
		for i, wants := 0, len(n.Near(*batch.Table)); i < len(batch.Objects); i++ {
			if o := &batch.Objects[i]; len(o.Near) < wants {
				o.Near = append(o.Near, make([]uint32, wants-len(o.Near))...)
			}
		}
	}
	placed, err := ask(policy, ctx, batch)
	if err != nil {
		return nil, toStatusError(err)
	}
	return encodePlacements(placed), nil
}

// toStatusError converts a policy's error to a gRPC status error, unless it already is one.
func toStatusError(err error) error {
	if _, isStatus := status.FromError(err); isStatus {
		return err
	}
	return status.Error(codes.Unknown, err.Error())
}
