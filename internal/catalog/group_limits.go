package catalog

import (
	"cmp"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// GroupLimits holds the limits of a placement group. A field is 0 if it is not set, and may be NoLimit.
type GroupLimits struct {
	Size int64 `json:"size,omitempty"` // bytes of rows
	Rate int64 `json:"rate,omitempty"` // rows read or written per second
}

// NoLimit is the value of a limit that overrides another one without restricting anything.
const NoLimit = -1

const (
	minSizeLimit, maxSizeLimit = 1 << 10, 1 << 50
	minRateLimit, maxRateLimit = 10, 1_000_000_000_000
	// maxLimitedGroups limits the placement groups in a LimitSet, which every change sends to all nodes.
	maxLimitedGroups = 10_000
)

// Or returns l, with the values of other for the limits that l does not set.
func (l GroupLimits) Or(other GroupLimits) GroupLimits {
	return GroupLimits{Size: cmp.Or(l.Size, other.Size), Rate: cmp.Or(l.Rate, other.Rate)}
}

// Check fails if a limit is out of bounds.
func (l GroupLimits) Check() *pgerror.Error {
	outside := func(v, low, high int64) bool { return v != 0 && v != NoLimit && (v < low || v > high) }
	switch {
	case outside(l.Size, minSizeLimit, maxSizeLimit):
		return pgerror.New(pgerror.InvalidParameterValue, "size limit %d is not between 1 kB and 1024 TB", l.Size)
	case outside(l.Rate, minRateLimit, maxRateLimit):
		return pgerror.New(pgerror.InvalidParameterValue, "rate limit %d is not between %d and %d", l.Rate, minRateLimit, int64(maxRateLimit))
	}
	return nil
}

// LimitChange sets or resets some of the limits.
type LimitChange struct {
	To         GroupLimits
	Size, Rate bool // the limits that change
}

// Apply returns l with the change.
func (c LimitChange) Apply(l GroupLimits) GroupLimits {
	if c.Size {
		l.Size = c.To.Size
	}
	if c.Rate {
		l.Rate = c.To.Rate
	}
	return l
}

// LimitSet holds the limits of the placement groups that share a name. It is part of the Entry of one of their tables, so it
// outlives rewrites and is part of a backup. The set of a schema group is in the entry of its schema, except for its Default,
// which is in that of the database.
type LimitSet struct {
	// Name is PlacementGroup.Name. The set does not apply while its table has other placement groups.
	Name    string      `json:"name,omitempty"`
	Default GroupLimits `json:"default,omitzero"`
	// ByUser takes precedence over ByPolicy, which applies only while the placement groups have the placement policy Policy.
	ByUser   LimitOverrides `json:"by_user,omitempty"`
	ByPolicy LimitOverrides `json:"by_policy,omitempty"`
	Policy   string         `json:"policy,omitempty"`
}

// LimitOverrides holds the limits of single placement groups.
type LimitOverrides map[KeyDigest]GroupLimits

// Set replaces the limits of a placement group.
func (o LimitOverrides) Set(group KeyDigest, l GroupLimits) {
	if l == (GroupLimits{}) {
		delete(o, group)
	} else {
		o[group] = l
	}
}

// Overrides returns the number of placement groups that have their own limits.
func (l *LimitSet) Overrides() int { return len(l.ByUser) + len(l.ByPolicy) }

// IsEmpty reports whether the set has no limits.
func (l *LimitSet) IsEmpty() bool { return l.Default == GroupLimits{} && l.Overrides() == 0 }

// Of returns the limits that apply to a placement group. A field is 0 if there is no limit.
func (l *LimitSet) Of(group object.ID) GroupLimits {
	limits := l.Default
	if l.Overrides() > 0 {
		digest := DigestOf(group)
		limits = l.ByUser[digest].Or(l.ByPolicy[digest]).Or(limits)
	}
	return GroupLimits{Size: max(limits.Size, 0), Rate: max(limits.Rate, 0)}
}

// LimitHolder returns the entry that holds the LimitSet for a descriptor in s.Groups, or that would hold it.
func (s *Snapshot) LimitHolder(g *Table) *Entry {
	if g.InSchemaGroup() {
		return s.Entry(g.Schema, SchemaClass)
	}
	members := slices.DeleteFunc(s.tablesWith(term{kind: inPlacementGroups, oid: object.OID(g.ID)}), func(t *Table) bool { return t.Shadow })
	for _, t := range members {
		if e := s.Entry(t.OID, TableClass); !e.Limits.IsEmpty() && e.Limits.Name == g.Placement.Group.Name {
			return e
		}
	}
	return s.Entry(cmp.Or(TenantTable(members), g).OID, TableClass)
}

// LimitsOf returns the limits that apply to the placement groups with a PlacementGroup.ID. The caller must not modify its maps.
func (s *Snapshot) LimitsOf(kind object.TableID) LimitSet {
	g := s.Groups.Get(kind)
	if g == nil {
		return LimitSet{}
	}
	l := s.LimitHolder(g).limitsNamed(g.Placement.Group.Name)
	if l.Policy != g.Placement.Policy {
		l.ByPolicy = nil
	}
	if g.InSchemaGroup() {
		l.Default = s.Entry(s.databaseOfTable(g), DatabaseClass).Limits.Default
	}
	return l
}

// databaseOfTable returns a result of DatabaseOrInitial. It avoids the search for the schema if it can.
func (s *Snapshot) databaseOfTable(t *Table) object.OID {
	if t.Database != 0 {
		return t.Database
	}
	return DatabaseOrInitial(cmp.Or(s.SchemaByID(t.Schema), &Schema{}).Database)
}

func (e *Entry) limitsNamed(name string) LimitSet {
	if e.Limits.Name != name {
		return LimitSet{Name: name}
	}
	return e.Limits
}

// ChangeLimits returns the change that edits the limits of e for the placement groups with a name. edit gets a copy whose maps are
// not nil. The change is empty if the limits stay the same.
func (e *Entry) ChangeLimits(name string, edit func(*LimitSet)) (EntryChange, error) {
	old := e.limitsNamed(name)
	l := old
	l.ByUser, l.ByPolicy = make(LimitOverrides), make(LimitOverrides)
	maps.Copy(l.ByUser, old.ByUser)
	maps.Copy(l.ByPolicy, old.ByPolicy)
	edit(&l)
	if len(l.ByPolicy) == 0 {
		l.Policy = ""
	}
	switch {
	case l.Default == old.Default && l.Policy == old.Policy && maps.Equal(l.ByUser, old.ByUser) && maps.Equal(l.ByPolicy, old.ByPolicy):
		return EntryChange{}, nil
	case l.Overrides() > maxLimitedGroups:
		return EntryChange{}, pgerror.New(pgerror.ProgramLimitExceeded, "at most %d placement groups of one name can have their own limits", maxLimitedGroups).
			WithHint("Make the most common limits the default, with LIMIT GROUP without WHERE.")
	case l.IsEmpty():
		l = LimitSet{}
	}
	next := *e
	next.Limits = l
	return EntryChange{Set: []Entry{next}}, nil
}
