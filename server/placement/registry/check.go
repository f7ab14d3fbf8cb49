package registry

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/plugins/host"
	"github.com/ssmr/ssmr/plugins/placement"
)

// prestartedTimeout is how long a plugin started by Check keeps running while it waits for the catalog change.
const prestartedTimeout = 15 * time.Second

// prestartedPlugin is a plugin process that Check started ahead of the catalog change.
type prestartedPlugin struct {
	policy    catalog.PlacementPolicy
	candidate *host.Candidate
}

// Check validates a policy that is about to be created or altered. It starts the new plugin, without stopping the
// current one, and asks the new plugin to validate all tables that use the policy. The new process keeps running for
// prestartedTimeout, so that it can be reused once the catalog changes.
func (r *Registry) Check(ctx context.Context, policy catalog.PlacementPolicy) error {
	c, err := r.startValidated(ctx, policy)
	if err != nil {
		return err
	}
	r.mu.Lock()
	old := r.prestarted[policy.Name]
	mine := &prestartedPlugin{policy, c}
	r.prestarted[policy.Name] = mine
	r.mu.Unlock()
	if old != nil {
		old.candidate.Close()
	}
	time.AfterFunc(prestartedTimeout, func() {
		r.mu.Lock()
		if r.prestarted[policy.Name] == mine {
			delete(r.prestarted, policy.Name)
		}
		r.mu.Unlock()
		c.Close() // no-op if the process was put into service
	})
	return nil
}

// startValidated starts the plugin of a policy, which must accept all tables that use the policy. The error is meant
// for the client.
func (r *Registry) startValidated(ctx context.Context, policy catalog.PlacementPolicy) (*host.Candidate, error) {
	if r.Builtin(policy.Name) {
		return nil, pgerror.New(pgerror.DuplicateObject, "placement policy %q is built in", policy.Name)
	}
	spec, err := r.spec(policy)
	if err != nil {
		return nil, startError(policy, err)
	}
	c, err := r.deps.Host.StartCandidate(ctx, spec)
	if err != nil {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		return nil, startError(policy, err)
	}
	if err := r.validateTables(ctx, policy, c); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// takePrestarted removes and returns the process that Check started for this policy definition, or nil if there is
// none.
func (r *Registry) takePrestarted(policy catalog.PlacementPolicy) *host.Candidate {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.prestarted[policy.Name]
	if c == nil || !sameDefinition(c.policy, policy) {
		return nil
	}
	delete(r.prestarted, policy.Name)
	return c.candidate
}

// sameDefinition reports whether two policies are equal, ignoring their catalog versions.
func sameDefinition(a, b catalog.PlacementPolicy) bool {
	return a.Name == b.Name && a.Plugin == b.Plugin && a.SHA256 == b.SHA256 && a.PlainText == b.PlainText && maps.Equal(a.Options, b.Options)
}

// validateTables has a candidate plugin validate the options of every table that uses the policy.
func (r *Registry) validateTables(ctx context.Context, policy catalog.PlacementPolicy, c *host.Candidate) error {
	snap := r.deps.Catalog.Catalog()
	for t := range snap.Tables.Values() {
		if !t.Placement.IsPlugin || t.Placement.Policy != policy.Name || t.Follows() {
			continue
		}
		if _, err := c.Configure(ctx, placement.Options(t.Placement.Options), r.describeTable(t.ForPolicy())); err != nil {
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			code := pgerror.ObjectNotInPrerequisiteState
			if optionError(err) != nil {
				code = pgerror.InvalidParameterValue
			}
			return pgerror.New(code, "plugin %q rejects table %q, which uses placement policy %q", policy.Plugin, t.Name, policy.Name).
				WithDetail("%v", err)
		}
	}
	return nil
}

// startError converts a plugin startup failure to an error for the client.
func startError(policy catalog.PlacementPolicy, err error) error {
	code := pgerror.ObjectNotInPrerequisiteState
	var rejection *host.InitError
	switch {
	case errors.As(err, &rejection):
		return pgerror.New(pgerror.InvalidParameterValue, "placement policy %q: %s", policy.Name, rejection.Message)
	case errors.Is(err, fs.ErrNotExist):
		code = pgerror.UndefinedFile
	}
	lines := strings.Split(strings.TrimSpace(err.Error()), "\n")
	e := pgerror.New(code, "could not start plugin %q of placement policy %q: %s", policy.Plugin, policy.Name, lines[0])
	if rest := slices.DeleteFunc(lines[1:], func(s string) bool { return strings.TrimSpace(s) == "" }); len(rest) > 0 {
		e = e.WithDetail("%s", strings.Join(rest, "\n"))
	}
	return e
}
