package state

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Limits on partition labels and placement policy options.
const (
	maxLabels      = 64
	maxLabelLength = 200 // bytes per label name and per label value
	maxOptions     = 256
	maxOptionsSize = 64 << 10 // total bytes of all option names and values
)

// checkPolicy rejects placement policies that are incomplete or too large to store.
func checkPolicy(c *catalog.PlacementPolicyChange) error {
	if c.Policy.Name == "" || !c.Drop && c.Policy.Plugin == "" {
		return pgerror.New(pgerror.InternalError, "placement policy descriptor is incomplete")
	}
	size := len(c.Policy.Name) + len(c.Policy.Plugin) + len(c.Policy.SHA256)
	for name, value := range c.Policy.Options {
		size += len(name) + len(value)
	}
	if len(c.Policy.Options) > maxOptions || size > maxOptionsSize {
		return pgerror.New(pgerror.ProgramLimitExceeded, "placement policy \"%s\" has %d options of %d bytes", c.Policy.Name, len(c.Policy.Options), size).
			WithHint("A placement policy can have at most %d options, totalling at most %d bytes.", maxOptions, maxOptionsSize)
	}
	return nil
}

// checkLimits rejects partition limits that are invalid or too large to store.
func checkLimits(l *catalog.PartitionLimits) error {
	if l.Capacity < 0 {
		return pgerror.New(pgerror.InvalidParameterValue, "the capacity of a partition cannot be %d bytes", l.Capacity)
	}
	return cmp.Or(checkLabels(l.Labels), checkLabels(l.Require))
}

func checkLabels(labels map[string]string) error {
	if len(labels) > maxLabels {
		return pgerror.New(pgerror.ProgramLimitExceeded, "a partition can have at most %d labels, not %d", maxLabels, len(labels))
	}
	for name, value := range labels {
		if len(name) > maxLabelLength || len(value) > maxLabelLength {
			return pgerror.New(pgerror.ProgramLimitExceeded, "label names and values can have at most %d bytes, not %d", maxLabelLength, max(len(name), len(value)))
		}
	}
	return nil
}

func comparePolicy(p catalog.PlacementPolicy, name string) int { return cmp.Compare(p.Name, name) }

// policy returns the index of the named plugin placement policy, or the index at which to insert it.
func (s *state) policy(name string) (at int, found bool) {
	return slices.BinarySearchFunc(s.policies, name, comparePolicy)
}

// checkPolicyExists rejects a placement that names a plugin placement policy that is not in the catalog.
func (s *state) checkPolicyExists(p *catalog.Placement) *pgerror.Error {
	if _, found := s.policy(p.Policy); p.IsPlugin && !found {
		return errPolicyNotFound(p.Policy)
	}
	return nil
}

func errPolicyNotFound(name string) *pgerror.Error {
	return pgerror.New(pgerror.UndefinedObject, "placement policy \"%s\" does not exist", name)
}

func (t *applyContext) changePolicy(c *changePolicy) SchemaChangeResult {
	return t.schemaChange(c.Request, func(r *RequestRecord) (busy bool) {
		name := c.Change.Policy.Name
		at, found := t.policy(name)
		if r.Err = t.validatePolicyChange(&c.Change, at, found); r.Err != nil {
			return false
		}
		if r.Err = t.checkOwnerExists(c.Change.Owner); r.Err != nil {
			return false
		}
		if c.Change.Drop {
			if t.policyNeededForRollback(name) {
				return true
			}
			if r.Err = t.checkPolicyUnused(name); r.Err != nil {
				return false
			}
		}
		next := slices.Clone(t.policies)
		if found {
			next = slices.Delete(next, at, at+1)
		}
		key := append([]byte{keyPolicy}, name...)
		if c.Change.Drop {
			t.store.delete(key)
			t.removeEntry(t.policies[at].OID)
		} else {
			p := c.Change.Policy
			p.Version = t.tick()
			if found {
				p.OID = t.policies[at].OID
			} else {
				p.OID = t.newOID()
				t.createEntry(p.OID, catalog.PlacementPolicyClass, catalog.PrivilegeScope{}, c.Change.Owner)
			}
			next = slices.Insert(next, at, p)
			t.store.setJSON(key, &p)
		}
		t.policies = next
		t.catalogChanged = true
		return false
	})
}

// validatePolicyChange rejects a change that conflicts with the current version of the placement policy or exceeds
// maxPolicies.
func (t *applyContext) validatePolicyChange(c *catalog.PlacementPolicyChange, at int, found bool) *pgerror.Error {
	name := c.Policy.Name
	switch {
	case found && c.Base == 0 && !c.Drop:
		return pgerror.New(pgerror.DuplicateObject, "placement policy \"%s\" already exists", name)
	case found && t.policies[at].Version != c.Base, !found && c.Base != 0:
		return pgerror.New(pgerror.SerializationFailure, "placement policy \"%s\" was changed by another statement", name)
	case !found && c.Drop:
		return errPolicyNotFound(name)
	case !found && len(t.policies) >= maxPolicies:
		return pgerror.New(pgerror.ProgramLimitExceeded, "cannot have more than %d placement policies", len(t.policies))
	}
	return nil
}

// policyNeededForRollback reports whether an unfinished ALTER TABLE is switching a table away from the placement
// policy. A rollback would need the policy again.
func (s *state) policyNeededForRollback(name string) bool {
	for _, j := range s.jobs {
		if j.Kind == JobAlter && j.Phase < PhaseInstall && usesPolicy(j.Base, name) && !usesPolicy(j.Table, name) {
			return true
		}
	}
	return false
}

// checkPolicyUnused returns an error if a schema or a table uses the placement policy, which then cannot be dropped.
func (s *state) checkPolicyUnused(name string) *pgerror.Error {
	for _, schema := range s.schemas.Sorted() {
		if p := &schema.Placement; p.IsPlugin && p.Policy == name {
			return pgerror.New(pgerror.DependentObjectsStillExist, "cannot drop placement policy %q because schema %q is placed by it", name, schema.Name).
				WithHint("Use ALTER SCHEMA ... SET (placement = ...) to give the schema another policy.")
		}
	}
	var tables []string
	for t := range s.Tables.Values() {
		if usesPolicy(t, name) {
			tables = append(tables, t.Name)
		}
	}
	if len(tables) == 0 {
		return nil
	}
	slices.Sort(tables)
	const limit = 20 // maximum number of tables listed in the error
	more := ""
	if len(tables) > limit {
		tables, more = tables[:limit], " and others"
	}
	return pgerror.New(pgerror.DependentObjectsStillExist, "cannot drop placement policy \"%s\" because tables are placed by it", name).
		WithDetail("Placed by it: %s%s.", strings.Join(tables, ", "), more).
		WithHint("ALTER TABLE .. SET (placement = ..) gives a table another policy.")
}

func usesPolicy(t *catalog.Table, name string) bool {
	return t.Placement.IsPlugin && t.Placement.Policy == name
}

func (t *applyContext) changePartition(c *changePartition) SchemaChangeResult {
	return t.schemaChange(c.Request, func(r *RequestRecord) (busy bool) {
		next := slices.Clone(t.partitions)
		i := slices.IndexFunc(next, func(p catalog.Partition) bool { return p.ID == c.Change.Partition })
		if i < 0 {
			r.Err = pgerror.New(pgerror.UndefinedObject, "partition %d does not exist", c.Change.Partition)
			return false
		}
		if base := c.Change.Base; base != nil && !base.Equal(&next[i].PartitionLimits) {
			r.Err = pgerror.New(pgerror.SerializationFailure, "partition %d was changed by another statement", c.Change.Partition)
			return false
		}
		if r.Err = t.cluster.CheckLimits(next[i].ID, &next[i].PartitionLimits, &c.Change.Limits); r.Err != nil {
			return false
		}
		if !t.mayLeaveRegion(&next[i], c) {
			return true
		}
		if next[i].PartitionLimits = c.Change.Limits; next[i].Require[catalog.RegionLabel] != "" {
			next[i].RequireRegion()
		}
		t.setLayout(next, t.slots)
		return false
	})
}
