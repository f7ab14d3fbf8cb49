package main

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/plugins/placement"
)

// Names of the per-table options.
const (
	columnOption = "tenant.column"
	bigOption    = "tenant.big"
)

// newOption is a policy-wide option that selects how new tenants are placed: CREATE PLACEMENT POLICY ... WITH (new
// = 'load').
const newOption = "new"

// dedicatedLabel is the partition label that dedicates a partition to one tenant.
const dedicatedLabel = "tenant"

// tenantPolicy implements the policy. The main function serves an unconfigured instance, whose Configure method
// returns a configured instance for each table.
type tenantPolicy struct {
	byLoad bool // consider partition sizes when placing a new tenant

	name     string // name of the tenant column
	column   int
	big      map[string]uint32 // tenant -> its dedicated partition
	reserved []uint32          // the partitions that appear in big
}

func newTenantPolicy() *tenantPolicy { return &tenantPolicy{} }

// Name returns the policy's name.
func (*tenantPolicy) Name() string { return "tenant" }

// Version returns the policy's version.
func (*tenantPolicy) Version() string { return "1.0" }

// Deterministic returns true because placements depend only on the batch.
func (*tenantPolicy) Deterministic() bool { return true }

// Initialize parses the policy-wide options.
func (t *tenantPolicy) Initialize(options placement.Options) error {
	for name, value := range options {
		switch {
		case name != newOption:
			return &placement.OptionError{Option: name, Value: value, Allowed: "the only option is " + newOption}
		case value == "load":
			t.byLoad = true
		case value != "hash":
			return &placement.OptionError{Option: name, Value: value, Allowed: "hash or load"}
		}
	}
	return nil
}

// Configure validates a table's options and returns the policy for that table.
func (t *tenantPolicy) Configure(options placement.Options, table placement.Table) (placement.Policy, error) {
	p := &tenantPolicy{byLoad: t.byLoad, name: "tenant"}
	switch {
	case len(table.Group) > 0:
		p.name = table.Group[0]
	case t.byLoad: // without groups, changing sizes would scatter a tenant's rows
		return nil, &placement.OptionError{Option: "placement.group", Allowed: "the tenant column; new = 'load' must place each tenant as a whole"}
	}
	for name, value := range options {
		switch name {
		case columnOption:
			p.name = value
		case bigOption:
			var ok bool
			if p.big, ok = parseBigTenants(value); !ok {
				return nil, &placement.OptionError{Option: name, Value: value, Allowed: "tenant=partition pairs, each tenant once, as in 'acme=3, globex=4'"}
			}
		default:
			return nil, &placement.OptionError{Option: name, Value: value, Allowed: columnOption + " and " + bigOption}
		}
	}
	if p.column = table.Column(p.name); p.column < 0 || p.name == "" {
		return nil, &placement.OptionError{Option: columnOption, Value: p.name, Allowed: "a column of the table"}
	}
	p.reserved = slices.Collect(maps.Values(p.big))
	return p, nil
}

// parseBigTenants parses the "tenant=partition, ..." list of the option tenant.big.
func parseBigTenants(text string) (map[string]uint32, bool) {
	big := make(map[string]uint32)
	for pair := range strings.SplitSeq(text, ",") {
		at := strings.LastIndexByte(pair, '=')
		if at < 0 {
			return nil, false
		}
		tenant := strings.TrimSpace(pair[:at])
		partition, err := strconv.ParseUint(strings.TrimSpace(pair[at+1:]), 10, 32)
		if _, twice := big[tenant]; twice || tenant == "" || err != nil || partition == 0 {
			return nil, false
		}
		big[tenant] = uint32(partition)
	}
	return big, true
}
