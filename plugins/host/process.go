package host

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os/exec"
	"path/filepath"
	"sync"
	"time"

	"github.com/hashicorp/go-plugin"
	"github.com/hashicorp/go-plugin/runner"
	"google.golang.org/grpc"
	"google.golang.org/grpc/health/grpc_health_v1"

	"github.com/hashicorp/go-hclog"

	"github.com/ssmr/ssmr/plugins/placement"
	"github.com/ssmr/ssmr/plugins/placement/placementpb"
)

// killCleanupTimeout limits how long the host waits for go-plugin to clean up after a killed process.
const killCleanupTimeout = 5 * time.Second

// pluginProcess is one running instance of a plugin, together with its gRPC clients.
type pluginProcess struct {
	id          ProcessID
	spec        Spec
	checksum    string
	started     time.Time
	description *placementpb.DescribeResponse
	policy      placementpb.PolicyClient
	streams     streamPool
	health      grpc_health_v1.HealthClient
	child       *childProcess
	client      *plugin.Client
	killed      sync.Once
}

// start launches a plugin, connects to it and calls Describe.
func (h *Host) start(ctx context.Context, spec Spec, log *slog.Logger) (*pluginProcess, error) {
	path, sum, err := h.CheckExecutable(spec)
	if err != nil {
		return nil, err
	}
	sockets, err := h.ensureSocketDir()
	if err != nil {
		return nil, err
	}
	output, sink := new(outputThrottle), &logSink{log: log, limit: h.cfg.MaxLogLinesPerSecond}
	p := &pluginProcess{id: ProcessID(h.started.Add(1)), spec: spec, checksum: sum, started: time.Now(), child: h.newChild(path, output)}
	p.client = plugin.NewClient(&plugin.ClientConfig{
		HandshakeConfig: placement.Handshake,
		Plugins:         plugin.PluginSet{placement.ServiceName: &placement.Service{}},
		RunnerFunc: func(_ hclog.Logger, cmd *exec.Cmd, _ string) (runner.Runner, error) {
			p.child.cmd.Env = append(cmd.Env, p.child.cmd.Env...)
			return p.child, nil
		},
		StartTimeout:        h.cfg.StartTimeout,
		AllowedProtocols:    []plugin.Protocol{plugin.ProtocolGRPC},
		AutoMTLS:            !spec.PlainText,
		SkipHostEnv:         true,
		Logger:              newPluginLog(sink),
		PluginLogBufferSize: 8 << 10,
		SyncStdout:          &lineWriter{throttle: output, line: sink.line},
		SyncStderr:          &lineWriter{throttle: output, line: sink.line},
		GRPCDialOptions: []grpc.DialOption{
			grpc.WithInitialWindowSize(placement.WindowBytes), grpc.WithInitialConnWindowSize(placement.WindowBytes),
			grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(h.cfg.MaxResponseBytes)),
		},
		UnixSocketConfig: &plugin.UnixSocketConfig{TempDir: sockets},
	})
	connected := make(chan error, 1)
	go func() { connected <- p.connect(ctx, h.cfg.StartTimeout) }()
	select {
	case err = <-connected:
	case <-ctx.Done():
		err = ctx.Err()
	case <-time.After(2 * h.cfg.StartTimeout):
		err = errors.New("startup timed out")
	}
	if err != nil {
		p.kill()
		return nil, fmt.Errorf("policy %q (%s): %w", spec.Name, filepath.Base(path), err)
	}
	return p, nil
}

// InitError reports that a plugin rejected its policy-wide options.
type InitError struct{ Message string }

// Error returns the plugin's message.
func (r *InitError) Error() string { return r.Message }

// SQLState returns 22023 (invalid_parameter_value).
func (r *InitError) SQLState() string { return "22023" }

// connect performs the handshake and calls Describe.
func (p *pluginProcess) connect(ctx context.Context, limit time.Duration) error {
	rpc, err := p.client.Client()
	if err != nil {
		return err
	}
	g, ok := rpc.(*plugin.GRPCClient)
	if !ok {
		return errors.New("plugin does not use gRPC")
	}
	p.policy, p.health = placementpb.NewPolicyClient(g.Conn), grpc_health_v1.NewHealthClient(g.Conn)
	p.streams.policy = p.policy
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	about, err := p.policy.Describe(ctx, &placementpb.DescribeRequest{Name: p.spec.Name, Options: p.spec.Options})
	if err != nil {
		return fmt.Errorf("could not get plugin description: %w", err)
	}
	if about.GetError() != "" {
		return &InitError{TruncateText(about.GetError(), maxText)}
	}
	about.Name, about.Version = TruncateText(about.GetName(), maxName), TruncateText(about.GetVersion(), maxName)
	p.description = about
	return nil
}

// checkHealth runs a gRPC health check and returns an error unless the plugin is serving.
func (p *pluginProcess) checkHealth(ctx context.Context) error {
	answer, err := p.health.Check(ctx, &grpc_health_v1.HealthCheckRequest{Service: plugin.GRPCServiceName})
	if err == nil && answer.GetStatus() != grpc_health_v1.HealthCheckResponse_SERVING {
		return fmt.Errorf("health status is %s", answer.GetStatus())
	}
	return err
}

// configure calls the plugin's Configure method for a table.
func (p *pluginProcess) configure(ctx context.Context, options placement.Options, table placement.Table) (TableCapabilities, error) {
	answer, err := p.policy.Configure(ctx, &placementpb.ConfigureRequest{Table: table.Message(), Options: options})
	if err != nil {
		return TableCapabilities{}, err
	}
	if e := answer.GetError(); e != nil {
		return TableCapabilities{}, &placement.OptionError{Option: TruncateText(e.GetOption(), maxText), Value: TruncateText(e.GetValue(), maxText), Allowed: TruncateText(e.GetAllowed(), maxText)}
	}
	accepted := TableCapabilities{
		ReplaceColumns: answer.GetReplaceColumns(), Objectwise: answer.GetObjectwise(), Rebalances: answer.GetRebalances(), Governs: answer.GetGoverns(),
		Process: p.id,
	}
	for _, near := range answer.GetNear() {
		accepted.Near = append(accepted.Near, placement.Near{Group: near.GetGroup(), Columns: near.GetColumns()})
	}
	if answer.GetReadColumns() != nil {
		accepted.ReadColumns = append([]string{}, answer.ReadColumns.GetNames()...)
	}
	return accepted, nil
}

func (p *pluginProcess) replace(ctx context.Context, q *PlaceRequest) (*placementpb.PlaceResponse, error) {
	return p.policy.Replace(ctx, q.Batch.Message(q.Options, q.Columns))
}

// exited returns a channel that is closed when the process has exited.
func (p *pluginProcess) exited() <-chan struct{} { return p.child.ended }

// kill immediately kills the process and its process group, and releases go-plugin's resources.
func (p *pluginProcess) kill() {
	p.killed.Do(func() {
		p.child.killNow()
		done := make(chan struct{})
		go func() {
			defer close(done)
			p.client.Kill() // the process is already dead; this only cleans up
		}()
		select {
		case <-done:
		case <-time.After(killCleanupTimeout):
		}
	})
}
