package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/plugins/placement"
)

// geo places each object in a partition of the region that its country belongs to.
type geo struct {
	column        string            // name of the country column
	regions       map[string]string // country -> region
	defaultRegion string            // region for unlisted countries; empty means any region
}

// Name returns the policy's name.
func (geo) Name() string { return "geo" }

// Version returns the policy's version.
func (geo) Version() string { return "1.0" }

// Deterministic returns true because placements depend only on the batch.
func (geo) Deterministic() bool { return true }

// Configure validates a table's options and returns the policy for that table.
func (geo) Configure(options placement.Options, table placement.Table) (placement.Policy, error) {
	g := geo{column: "country", regions: make(map[string]string)}
	for name, value := range options {
		switch name {
		case "geo.column":
			g.column = value
		case "geo.default":
			g.defaultRegion = value
		case "geo.map":
			for pair := range strings.SplitSeq(value, ",") {
				country, region, ok := strings.Cut(pair, "=")
				country, region = strings.TrimSpace(country), strings.TrimSpace(region)
				if !ok || country == "" || region == "" {
					return nil, &placement.OptionError{Option: name, Value: value, Allowed: "country=region pairs, as in 'de=eu, fr=eu, us=na'"}
				}
				g.regions[strings.ToLower(country)] = region
			}
		default:
			return nil, &placement.OptionError{Option: name, Value: value, Allowed: "geo.column, geo.map and geo.default"}
		}
	}
	if table.Column(g.column) < 0 && len(table.Group) == 0 { // with placement groups, another table may supply the country
		return nil, &placement.OptionError{Option: "geo.column", Value: g.column, Allowed: "a column of the table"}
	}
	if len(g.regions) == 0 && g.defaultRegion == "" {
		return nil, &placement.OptionError{Option: "geo.map", Allowed: "country=region pairs, as in 'de=eu, fr=eu, us=na'"}
	}
	return g, nil
}

// ReadColumns returns the country column, if the table has one.
func (g geo) ReadColumns(t placement.Table) []string {
	if t.Column(g.column) < 0 {
		return []string{}
	}
	return []string{g.column}
}

// Objectwise returns true because a placement depends only on the object's country and home partition.
func (geo) Objectwise() bool { return true }

// Place puts each object in a partition of its region.
func (g geo) Place(_ context.Context, b *placement.Batch) ([]placement.Placement, error) {
	m := g.newResolver(b)
	placed := make([]placement.Placement, len(b.Objects))
	for i := range b.Objects {
		placed[i] = m.place(&b.Objects[i])
	}
	return placed, nil
}

// ReplaceColumns returns the country column, so that Replace is called when an object's country changes. If the
// object belongs to a placement group, the whole group moves with it.
func (g geo) ReplaceColumns(t placement.Table) []string { return g.ReadColumns(t) }

// Replace relocates the objects that are no longer in their country's region.
func (g geo) Replace(_ context.Context, b *placement.Batch) ([]placement.Placement, error) {
	m := g.newResolver(b)
	placed := make([]placement.Placement, len(b.Objects))
	for i := range b.Objects {
		o := &b.Objects[i]
		at := slices.IndexFunc(b.Partitions, func(p placement.Partition) bool { return p.ID == o.Current })
		if region := m.targetFor(o).region; region == "" || at >= 0 && b.Partitions[at].Labels["region"] == region {
			placed[i] = placement.Placement{Partition: o.Current, Reason: "already in its region"}
			continue
		}
		placed[i] = m.place(o)
	}
	return placed, nil
}

// regionResolver maps countries to regions and partitions for one batch.
type regionResolver struct {
	geo
	batch     *placement.Batch
	column    int                      // index of the country column; -1 if there is none
	open      map[string][]uint32      // region -> partitions that accept objects
	countries map[string]countryTarget // cache of targetFor, by column value
}

// countryTarget is the region and the candidate partitions for the objects of one country.
type countryTarget struct {
	region string // empty means any region
	open   []uint32
	reason string
}

func (g geo) newResolver(b *placement.Batch) *regionResolver {
	m := &regionResolver{geo: g, batch: b, column: b.Table.Column(g.column), open: make(map[string][]uint32), countries: make(map[string]countryTarget)}
	for i := range b.Partitions {
		if p := &b.Partitions[i]; !p.Closed {
			m.open[p.Labels["region"]] = append(m.open[p.Labels["region"]], p.ID)
		}
	}
	return m
}

// targetFor returns the region and the candidate partitions for an object.
func (m *regionResolver) targetFor(o *placement.Object) countryTarget {
	if m.column < 0 || m.column >= len(o.Values) || o.Values[m.column].Null {
		return m.newTarget(m.defaultRegion, "no country")
	}
	text := o.Values[m.column].Text
	c, known := m.countries[text]
	if !known {
		name := strings.ToLower(strings.TrimSpace(text))
		if region, ok := m.regions[name]; ok {
			c = m.newTarget(region, "country "+name)
		} else {
			c = m.newTarget(m.defaultRegion, "country "+name+" has no region")
		}
		m.countries[text] = c
	}
	return c
}

func (m *regionResolver) newTarget(region, why string) countryTarget {
	c := countryTarget{region: region, open: m.open[region]}
	switch {
	case region == "":
		c.open, c.reason = nil, why+": its home"
	case len(c.open) == 0:
		c.reason = fmt.Sprintf("%s: region %s has no partition; its home", why, region)
	default:
		c.reason = fmt.Sprintf("%s: region %s", why, region)
	}
	return c
}

// place chooses the object's home partition if that partition is in the right region. Otherwise it picks one of the
// region's partitions, using the home partition's ID as a hash of the object's key.
func (m *regionResolver) place(o *placement.Object) placement.Placement {
	c := m.targetFor(o)
	if len(c.open) == 0 || slices.Contains(c.open, o.Home) {
		return placement.Placement{Partition: o.Home, Reason: c.reason}
	}
	return placement.Placement{Partition: c.open[int(o.Home)%len(c.open)], Reason: c.reason}
}
