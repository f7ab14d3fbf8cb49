package plancache

import (
	"context"
	"encoding/binary"
	"slices"
	"sync"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// Settings holds the settings that a plan depends on. They affect literal parsing, name resolution and the
// choice of optimizations.
type Settings struct {
	Format   string // result of datum.Format.Encode
	Database string
	Path     string // the schemas of the search path, encoded
	Rules    rule.Set
	Replica  bool // see bind.Config.Replica
	Tenant   plan.TenantScope
}

// Key is the key of the plan cache.
type Key struct {
	Text     string
	Params   string // the declared parameter types, encoded by ParamsKey
	Settings Settings
	Cursor   bool // true for DECLARE, whose rows carry their source keys
	// Security is plan.Plan.SecurityKey if the plan uses row-level security. A session first looks up the key with
	// Security empty, and may find a plan that was built for another role. It then computes its own security key
	// from that plan's tables and looks again.
	Security string
	// VariantOf and Variant identify a variant of a plan; see plan.Plan.VariantKey. All other fields are then zero.
	VariantOf *plan.Plan
	Variant   string
}

// ParamsKey encodes parameter types for Key.Params.
func ParamsKey(types []datum.Type) string {
	if len(types) == 0 {
		return ""
	}
	b := make([]byte, 0, 8*len(types))
	for _, t := range types {
		b = binary.LittleEndian.AppendUint32(b, t.OID)
		b = binary.LittleEndian.AppendUint32(b, uint32(t.Mod))
	}
	return string(b)
}

// LiteralParam identifies a literal that becomes a parameter in the shared plan of a fingerprint. The parameters of
// a fingerprint are in text order.
type LiteralParam struct {
	Literal  int  // index into the fingerprint's literals
	Negative bool // the preceding minus sign is part of the literal
}

// paramSize is the number of bytes that a parameter counts toward the plan cache's limits.
const paramSize = 128

// Cache holds two LRU caches that all sessions of a node share: one for plans, and one for the parameters of
// statement fingerprints.
type Cache struct {
	maxText int // maximum length of a cacheable statement, in bytes

	mu           sync.Mutex // guards the fields below
	plans        *lruCache[Key, *plan.Plan]
	fingerprints *lruCache[string, []LiteralParam]
}

// New returns a cache in which plans and fingerprints are each limited to the given number of entries and bytes.
func New(plans, bytes int) *Cache {
	return &Cache{
		maxText:      bytes / 1024,
		plans:        newLRUCache[Key, *plan.Plan](plans, bytes),
		fingerprints: newLRUCache[string, []LiteralParam](plans, bytes),
	}
}

// MaxText returns the maximum length of a cacheable statement, in bytes.
func (c *Cache) MaxText() int { return c.maxText }

// MaxLiterals returns the maximum number of literals in a cacheable fingerprint.
func (c *Cache) MaxLiterals() int { return c.maxText / paramSize }

// Entries returns a copy of the cached plans. The plan is nil for a key that was only passed to MarkFirstSeen.
func (c *Cache) Entries() map[Key]*plan.Plan {
	c.mu.Lock()
	defer c.mu.Unlock()
	entries := make(map[Key]*plan.Plan, len(c.plans.byKey))
	for key, e := range c.plans.byKey {
		entries[key] = e.Value.(*lruEntry[Key, *plan.Plan]).value
	}
	return entries
}

// Get returns the cached plan if it is valid for the catalog snapshot, and nil otherwise. It evicts an invalid
// plan.
func (c *Cache) Get(key Key, snap *catalog.Snapshot) *plan.Plan {
	if len(key.Text) > c.maxText { // never cached, and slow to hash
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	p, _ := c.plans.get(key)
	if p != nil && !IsValid(p, snap) {
		c.plans.remove(key)
		return nil
	}
	return p
}

// Put caches a plan. It reports false if the plan is not cacheable or is too large.
func (c *Cache) Put(key Key, p *plan.Plan) bool {
	size, ok := c.sizeOf(key.Text, p)
	if !ok {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.plans.put(key, p, size)
	if len(p.RowSecurityTables) > 0 {
		key.Security = p.SecurityKey
		c.plans.put(key, p, size)
	}
	return true
}

// PutVariant caches a variant of the plan of a statement, unless it is not cacheable or is too large.
func (c *Cache) PutVariant(key Key, text string, p *plan.Plan) {
	if size, ok := c.sizeOf(text, p); ok {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.plans.put(key, p, 2*size) // the key keeps another plan alive
	}
}

// sizeOf estimates the size of a statement's plan, as a fraction of the memory that planning needs. ok is false if the
// plan must not be cached.
func (c *Cache) sizeOf(text string, p *plan.Plan) (size int, ok bool) {
	if !p.Cacheable || len(text)+len(p.Params)*paramSize > c.maxText || p.ConstantBytes > 16*int64(c.maxText) || p.ExpansionBytes > 128*int64(c.maxText) {
		return 0, false
	}
	return int(lexer.EstimateMemory(context.Background(), text)/4+p.ExtraBytes()) + len(p.Params)*paramSize, true
}

// MarkFirstSeen records a key and reports whether the cache had not seen it before.
func (c *Cache) MarkFirstSeen(key Key) bool {
	if len(key.Text) > c.maxText {
		return true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	_, seen := c.plans.get(key)
	if !seen {
		c.plans.put(key, nil, len(key.Text))
	}
	return !seen
}

// Parameters returns the parameters of a statement fingerprint, or nil if the fingerprint is not cached.
func (c *Cache) Parameters(fingerprint string) []LiteralParam {
	c.mu.Lock()
	defer c.mu.Unlock()
	ps, _ := c.fingerprints.get(fingerprint)
	return ps
}

// PutParameters caches the parameters of a statement fingerprint.
func (c *Cache) PutParameters(fingerprint string, params []LiteralParam) {
	size := len(fingerprint) + len(params)*paramSize
	if size > c.maxText {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.fingerprints.put(fingerprint, params, size)
}

// IsValid reports whether a plan can be used with a catalog snapshot: its names must still resolve to the same
// objects, and their versions must be unchanged.
func IsValid(p *plan.Plan, snap *catalog.Snapshot) bool {
	for _, ref := range p.Schemas {
		if now := snap.SchemaByID(ref.ID); now == nil || now.Version != ref.Version {
			return false
		}
	}
	for _, name := range p.ShadowingNames {
		if snap.TablesByName.Get(name) != nil || snap.DefinitionOIDs.Get(name) != 0 {
			return false
		}
	}
	for i := range p.Overloads {
		if !p.Overloads[i].IsCurrent(snap) {
			return false
		}
	}
	for _, ref := range p.Definitions {
		if now := snap.Definitions.Get(ref.OID); now == nil || now.Version != ref.Version {
			return false
		}
	}
	isOutdated := func(t *catalog.Table) bool {
		now := snap.Tables.Get(t.ID)
		return now == nil || now.Version != t.Version
	}
	if slices.ContainsFunc(p.Tables, isOutdated) || slices.ContainsFunc(p.Watched, isOutdated) {
		return false
	}
	return !plan.ReachesTriggers(snap, p.Cascades)
}
