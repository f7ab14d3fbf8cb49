package builtin

import (
	"context"
	"hash/fnv"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/plugins/builtin/colocate"
	"github.com/ssmr/ssmr/plugins/placement"
)

// version is the version that every built-in policy reports.
const version = "1"

// Policies returns all built-in policies.
func Policies() []placement.Policy {
	return []placement.Policy{hashPolicy{}, columnPolicy{}, listPolicy{}, rangePolicy{}, &leastLoadedPolicy{}, colocate.New()}
}

// checkOptions returns an error if options contains a name that is not in known.
func checkOptions(options placement.Options, known ...string) error {
	for name, value := range options {
		if !slices.Contains(known, name) {
			allowed := "this policy takes no options"
			if len(known) > 0 {
				allowed = "known options are " + strings.Join(known, ", ")
			}
			return &placement.OptionError{Option: name, Value: value, Allowed: allowed}
		}
	}
	return nil
}

// columnOption returns the index of the column that the given option names.
func columnOption(options placement.Options, option string, t placement.Table) (int, error) {
	name := options[option]
	if i := t.Column(name); i >= 0 && name != "" {
		return i, nil
	}
	return 0, &placement.OptionError{Option: option, Value: name, Allowed: "the name of a column of the table"}
}

// openPartitions returns the partitions that accept new objects, or all partitions if none does.
func openPartitions(all []placement.Partition) []placement.Partition {
	var out []placement.Partition
	for _, p := range all {
		if !p.Closed {
			out = append(out, p)
		}
	}
	if len(out) == 0 {
		return all
	}
	return out
}

// hashPolicy places each object in its home partition.
type hashPolicy struct{}

func (hashPolicy) Name() string    { return "hash" }
func (hashPolicy) Version() string { return version }

func (h hashPolicy) Configure(options placement.Options, _ placement.Table) (placement.Policy, error) {
	return h, checkOptions(options)
}

func (hashPolicy) StaticColumns(placement.Table) ([]string, bool) { return nil, true }

func (hashPolicy) ReadColumns(placement.Table) []string { return nil }

func (hashPolicy) Place(_ context.Context, b *placement.Batch) ([]placement.Placement, error) {
	out := make([]placement.Placement, len(b.Objects))
	for i, o := range b.Objects {
		out[i] = placement.Placement{Partition: o.Home, Reason: "hash of the key"}
	}
	return out, nil
}

// columnPolicy places objects with equal values in the configured columns in the same partition.
type columnPolicy struct {
	columns []string
	indexes []int
}

const columnsOption = "placement.columns"

func (columnPolicy) Name() string    { return "column" }
func (columnPolicy) Version() string { return version }

func (columnPolicy) Configure(options placement.Options, t placement.Table) (placement.Policy, error) {
	if err := checkOptions(options, columnsOption); err != nil {
		return nil, err
	}
	var c columnPolicy
	for name := range strings.SplitSeq(options[columnsOption], ",") {
		name = strings.TrimSpace(name)
		i := t.Column(name)
		if i < 0 || name == "" || slices.Contains(c.columns, name) {
			return nil, &placement.OptionError{Option: columnsOption, Value: options[columnsOption],
				Allowed: "names of columns of the table, separated by commas"}
		}
		c.columns, c.indexes = append(c.columns, name), append(c.indexes, i)
	}
	return c, nil
}

func (c columnPolicy) StaticColumns(t placement.Table) ([]string, bool) {
	for _, name := range c.columns {
		if !t.InKey(name) {
			return nil, false
		}
	}
	return c.columns, len(c.columns) > 0
}

func (c columnPolicy) ReadColumns(placement.Table) []string { return c.columns }

func (c columnPolicy) Place(_ context.Context, b *placement.Batch) ([]placement.Placement, error) {
	out := make([]placement.Placement, len(b.Objects))
	partitions := openPartitions(b.Partitions)
	for i, o := range b.Objects {
		h := fnv.New64a()
		for _, j := range c.indexes {
			v := o.Values[j]
			if v.Null {
				_, _ = h.Write([]byte{0})
				continue
			}
			_, _ = h.Write([]byte{1})
			_, _ = h.Write([]byte(v.Text))
			_, _ = h.Write([]byte{0})
		}
		out[i] = placement.Placement{
			Partition: partitions[h.Sum64()%uint64(len(partitions))].ID,
			Reason:    "same " + strings.Join(c.columns, ", "),
		}
	}
	return out, nil
}
