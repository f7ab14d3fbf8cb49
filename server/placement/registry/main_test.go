package registry

import (
	"context"
	"errors"
	"flag"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ssmr/ssmr/plugins/host"
	"github.com/ssmr/ssmr/plugins/host/hosttest"
	"github.com/ssmr/ssmr/plugins/placement"
)

// The test binary also serves as the plugin executable. Its file name selects the plugin's version.
func TestMain(m *testing.M) {
	if version, ok := hosttest.PluginName(); ok {
		if version == "ends" {
			os.Exit(3)
		}
		if version == "country" {
			placement.Serve(byCountry{})
			return
		}
		if version == "all" {
			placement.Serve(struct{ placement.Policy }{byCountry{}}) // hides the ReadColumns method
			return
		}
		if strings.HasPrefix(version, "counting") {
			placement.Serve(&counting{policy{name: "remote", version: version}, new(atomic.Int64)})
			return
		}
		if version == "objectwise" {
			placement.Serve(objectwise{})
			return
		}
		if column, ok := strings.CutPrefix(version, "reads-"); ok {
			placement.Serve(&reader{policy{name: "remote", version: version}, column})
			return
		}
		if version == "balances" {
			placement.Serve(&balancing{policy{name: "remote", version: version}})
			return
		}
		serve(&policy{name: "remote", version: version})
		return
	}
	_ = flag.Set("test.parallel", "8") // the tests mostly wait for other processes
	m.Run()
}

// balancing is a policy that moves all busy placement groups to partition 2, and places each object with the
// placement group of its country.
type balancing struct{ policy }

func (p *balancing) Configure(placement.Options, placement.Table) (placement.Policy, error) {
	return p, nil
}

func (p *balancing) Near(placement.Table) []placement.Near {
	return []placement.Near{{Group: "countries", Columns: []string{"country"}}}
}

func (p *balancing) Place(_ context.Context, b *placement.Batch) ([]placement.Placement, error) {
	out := make([]placement.Placement, len(b.Objects))
	for i := range out {
		out[i].Partition = max(b.Objects[i].Near[0], 1)
	}
	return out, nil
}

func (p *balancing) Rebalance(_ context.Context, b *placement.Balance) ([]placement.Move, error) {
	var moves []placement.Move
	for i, g := range b.Groups {
		to := uint32(2)
		if g.Key[0] == "unknown" {
			to = 99
		}
		moves = append(moves, placement.Move{Group: i, Partition: to, Reason: g.Key[0] + " is busy"})
		if len(b.Partitions) > 2 && b.Partitions[1].Closed { // in addition to the invalid move
			moves = append(moves, placement.Move{Group: i, Partition: 3, Reason: "partition 2 is closed"})
		}
	}
	return moves, nil
}

func serve(p *policy) {
	if p.version == "plain" {
		placement.Serve(struct{ placement.Policy }{p}) // hides the optional interfaces
		return
	}
	placement.Serve(p)
}

// policy is a test policy whose behavior is selected by the request's hint. It is used both as a plugin and as a
// built-in policy.
type policy struct {
	name, version string
	never         bool // declares no columns that trigger relocation
}

func (p *policy) Name() string    { return p.name }
func (p *policy) Version() string { return p.version }

func (p *policy) Initialize(options placement.Options) error {
	if _, ok := options["hang"]; ok {
		time.Sleep(time.Hour)
	}
	if v, ok := options["bad"]; ok {
		return &placement.OptionError{Option: "bad", Value: v, Allowed: "nothing"}
	}
	return nil
}

func (p *policy) Configure(options placement.Options, _ placement.Table) (placement.Policy, error) {
	if _, ok := options["remote.hang"]; ok {
		time.Sleep(time.Hour)
	}
	if marker, ok := options["remote.crash"]; ok && os.Mkdir(marker, 0o700) == nil { // only the first call crashes
		os.Exit(1)
	}
	if v, ok := options["remote.refuse"]; ok && v == p.version {
		return nil, &placement.OptionError{Option: "remote.refuse", Value: v, Allowed: "another version"}
	}
	_, never := options["remote.never"]
	return &policy{name: p.name, version: p.version, never: never}, nil
}

func (p *policy) ReplaceColumns(placement.Table) []string {
	if p.never {
		return nil
	}
	return []string{"country"}
}

func (p *policy) Replace(ctx context.Context, b *placement.Batch) ([]placement.Placement, error) {
	return p.Place(ctx, b)
}

func (p *policy) Place(ctx context.Context, b *placement.Batch) ([]placement.Placement, error) {
	out := make([]placement.Placement, len(b.Objects))
	for i := range out {
		out[i] = placement.Placement{Partition: 2, Reason: "two"}
	}
	switch b.Hint {
	case "short":
		return out[:0], nil
	case "error":
		return nil, errors.New("not today")
	case "hang":
		<-ctx.Done()
		time.Sleep(time.Hour)
	case "none":
		out[0].Partition = 0
	case "unknown":
		out[0].Partition = 99
	case "open":
		for _, part := range b.Partitions {
			if !part.Closed {
				out[0].Partition = part.ID
			}
		}
	case "long":
		out[0].Reason = "\xff\x00" + strings.Repeat("ä", host.MaxReasonBytes)
	}
	return out, nil
}
