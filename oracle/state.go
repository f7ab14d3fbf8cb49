package oracle

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
)

// Keys of the oracle's space begin with one byte that says what they hold. They
// are on disk: append only.
const (
	keyCounters   = 'k' // counters
	keyCluster    = 'c' // partitions and slots
	keyTable      = 't' // table id -> descriptor
	keySequence   = 'n' // state of a sequence -> what it has given out
	keyDirectory  = 'd' // the first object id of a page -> page
	keyBusy       = 'v' // object id -> the batch that it is part of
	keyBatch      = 'm' // move -> batch
	keyHistory    = 'h' // move -> what became of it
	keyJob        = 'j' // job -> schema change
	keyRequest    = 'r' // sequence -> request and its outcome
	keyPolicy     = 'y' // name -> policy that is a program
	keyRole       = 'u' // id -> role
	keySettings   = 'g' // all settings of roles and databases
	keyPast       = 'p' // object id -> its places before the newest one
	keyEntry      = 'e' // oid -> entry of the catalog
	keySchema     = 's' // oid -> schema
	keyDraft      = 'x' // number -> what a transaction that changes the catalog has claimed
	keyDefinition = 'f' // oid -> definition
	keyStanding   = 'w' // table id -> in what its descriptor differs from the stored one
)

// Bounds of what the oracle's state holds beside the directory.
const (
	maxPartitions     = object.Slots
	maxTables         = 10000
	maxPolicies       = 1000
	maxRoles          = 10000
	maxBatches        = 256  // moves and releases under way, beyond which nothing is begun
	maxSettling       = 1024 // finished moves whose source has not been told; the same
	maxBatchObjects   = 4096
	maxJobs           = 64
	maxHistory        = 1000 // finished moves that ssmr.moves shows
	maxRequests       = 1000 // outcomes of schema changes that are remembered
	maxSequenceBlock  = 1 << 20
	maxRequestObjects = 1 << 14 // ids of one log command
	maxMoveObjects    = 1 << 12 // ids of one request of moves, which is begun as a whole
)

// counters are the state's numbers.
type counters struct {
	// Clock is the last version that was given out. It is the index of a log entry
	// or, where one entry gives out several, a number that follows.
	Clock uint64
	// Floor: partitions may have forgotten what happened to ids below it.
	Floor object.LocationVersion
	// Forgettable counts ids that have left a partition since the floor was raised.
	Forgettable uint64
	NextOID     object.OID
	NextRequest uint64
	// Catalog is the clock of the last change of the catalog.
	Catalog uint64
	// Initialised says that the cluster has its partitions and slots.
	Initialised bool
}

func (c *counters) append(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, c.Clock)
	dst = binary.AppendUvarint(dst, uint64(c.Floor))
	dst = binary.AppendUvarint(dst, c.Forgettable)
	dst = binary.AppendUvarint(dst, uint64(c.NextOID))
	dst = binary.AppendUvarint(dst, c.NextRequest)
	dst = binary.AppendUvarint(dst, c.Catalog)
	return appendBool(dst, c.Initialised)
}

func decodeCounters(b []byte) (counters, error) {
	d := decoder{b: b}
	c := counters{Clock: d.uvarint(), Floor: object.LocationVersion(d.uvarint()), Forgettable: d.uvarint()}
	c.NextOID, c.NextRequest, c.Catalog = object.OID(d.uint32()), d.uvarint(), d.uvarint()
	c.Initialised = d.bool()
	return c, d.end()
}

// batch is a move or release under way: ids that leave one partition together.
type batch struct {
	move    object.LocationVersion
	release bool
	done    bool // arrived; the source has to be told that it may forget
	table   object.TableID
	from    object.PartitionID
	to      object.PartitionID // 0 for a release
	ids     []object.ID        // none once done
	started int64              // Unix microseconds, for people
	pin     catalog.PinMode
	origin  catalog.Origin
	reasons []string // of each of ids; nil: that of origin. None once done.
	step    groupStep
}

// groupStep says what a batch does with groups that are too large to be moved at once. On disk: append only.
type groupStep byte

const (
	moveStep    groupStep = iota // moves what can be moved, and begins or ends a copy
	discardStep                  // they live in to: copies of them are discarded, which from has
	copyStep                     // copies only
)

// state is that of a batch which is not finished.
func (s groupStep) state() catalog.MoveState {
	switch s {
	case copyStep:
		return catalog.MoveCopying
	case discardStep:
		return catalog.MoveDiscarding
	}
	return catalog.MovePending
}

// originOf is who moves an id of the batch, and why.
func (b *batch) originOf(i int) catalog.Origin {
	o := b.origin
	if b.reasons != nil {
		o.Reason = b.reasons[i]
	}
	return o
}

// state is what the oracle keeps in memory of its space: all but the directory.
// Apply alone changes it, under Machine.mu.
type state struct {
	counters
	partitions  []catalog.Partition // replaced, never changed
	slots       []object.Location   // replaced, never changed
	policies    []catalog.Policy    // ascending by name; replaced, never changed
	roles       []catalog.Role      // ascending by name; replaced, never changed
	settings    []catalog.Setting   // of roles and databases; replaced, never changed
	schemas     []catalog.Schema    // ascending by name; replaced, never changed
	entries     map[object.OID]*catalog.Entry
	tables      map[object.TableID]*catalog.Table
	numbers     map[object.OID]object.TableID     // of tables
	groups      map[object.TableID]*catalog.Table // of tables; replaced, never changed
	regrouped   bool                              // see regroup
	names       map[catalog.Name]object.TableID   // of all tables, and of pending renames
	definitions map[object.OID]*catalog.Definition
	defined     map[catalog.Name]object.OID // of all definitions
	// sizes are those of the stored descriptions of tables and definitions, in bytes.
	sizes        map[object.OID]int
	sequences    map[object.OID]sequence
	batches      map[object.LocationVersion]*batch
	unfinished   int            // batches that are not done
	history      []catalog.Move // oldest first
	jobs         map[uint64]*job
	requests     map[RequestID]*request
	order        []*request // oldest first
	drafts       map[object.TransactionID]*claims
	reservations map[catalog.Name]object.TransactionID // of names, by drafts
	private      []privateOIDs                         // of all drafts, ascending
	prepared     *claims                               // of the draft that is being committed; nil: none
	vacant       map[object.TableID]*vacancies
}

func newState() state {
	return state{
		counters:     counters{NextOID: firstOID, NextRequest: 1},
		roles:        catalog.PredefinedRoles(),
		schemas:      catalog.SystemSchemas(),
		entries:      make(map[object.OID]*catalog.Entry),
		tables:       make(map[object.TableID]*catalog.Table),
		numbers:      make(map[object.OID]object.TableID),
		names:        make(map[catalog.Name]object.TableID),
		definitions:  make(map[object.OID]*catalog.Definition),
		defined:      make(map[catalog.Name]object.OID),
		sizes:        make(map[object.OID]int),
		sequences:    make(map[object.OID]sequence),
		batches:      make(map[object.LocationVersion]*batch),
		jobs:         make(map[uint64]*job),
		requests:     make(map[RequestID]*request),
		drafts:       make(map[object.TransactionID]*claims),
		reservations: make(map[catalog.Name]object.TransactionID),
		vacant:       make(map[object.TableID]*vacancies),
	}
}

const firstOID = catalog.FirstOID

// tx is one Apply: the state, and the batch that its changes go to.
type tx struct {
	*state
	b        *storage.Batch // nil: the state is not stored (see Draft)
	index    uint64
	err      error  // of storage: the replica has to stop
	buf      []byte // of key
	value    []byte
	page     *page  // of the directory; nil: none was opened yet
	opened   []byte // its key; empty: none is open
	dirty    bool   // it has changes that are not in b
	updates  []Update
	finished []*finishedMove
	changed  bool // something that drivers or waiters look at has changed
	catalog  bool // the catalog has changed
	// voided is the holder of the blocks of sequences that the command has set, restarted or dropped; see sequence.holder.
	voided uint64

	// One command may ask thousands of times for these, which are made when it first does.
	owned     map[object.OID][]object.OID // see sequencesOf; nil: not made
	roleAt    map[object.RoleID]int       // see role
	firstRole *catalog.Role               // the first of the roles that roleAt is of
}

// tick returns the next version.
func (t *tx) tick() uint64 {
	t.Clock = t.upcoming()
	return t.Clock
}

// upcoming is what tick will return.
func (t *tx) upcoming() uint64 { return max(t.Clock+1, t.index) }

func (t *tx) fail(err error) {
	if t.err == nil {
		t.err = err
	}
}

func (t *tx) key(kind byte, id object.ID) []byte {
	t.buf = append(append(t.buf[:0], kind), id...)
	return t.buf
}

func numberKey(kind byte, n uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{kind}, n)
}

func (t *tx) get(key []byte) ([]byte, bool) { return t.got(t.b.Get(nil, key)) }

func (t *tx) got(v []byte, found bool, err error) ([]byte, bool) {
	if err != nil {
		t.fail(err)
		return nil, false
	}
	return v, found
}

// set stores a value of what the state keeps in memory.
func (t *tx) set(key, value []byte) {
	if t.b != nil {
		t.b.Set(key, value)
	}
}

func (t *tx) delete(key []byte) {
	if t.b != nil {
		t.b.Delete(key)
	}
}

// setJSON stores a value, and returns how many bytes it takes; 0 where the state is not stored.
func (t *tx) setJSON(key []byte, v any) int {
	if t.b == nil {
		return 0
	}
	text, err := json.Marshal(v)
	if err != nil {
		t.fail(fmt.Errorf("oracle: encode state: %w", err))
		return 0
	}
	t.b.Set(key, text)
	return len(text)
}

// open returns the page that an id is in, and which entry of it is the id's. It stays open
// until another one is opened; what has changed is in the store when the command ends.
func (t *tx) open(id object.ID) (p *page, at int) {
	t.buf, at = pageOf(t.buf[:0], id)
	if t.page == nil {
		t.page = new(page)
	} else if bytes.Equal(t.buf, t.opened) {
		return t.page, at
	}
	t.savePage()
	t.opened = append(t.opened[:0], t.buf...)
	v, _ := t.got(t.b.Probe(nil, t.opened)) // new ids are asked for most
	if err := t.page.decode(v); err != nil {
		t.fail(err)
	}
	return t.page, at
}

// savePage writes the page that is open, if it has changed.
func (t *tx) savePage() {
	switch {
	case !t.dirty:
	case t.page.has() == 0:
		t.b.Delete(t.opened)
	default:
		t.value = t.page.append(t.value[:0])
		t.b.Set(t.opened, t.value)
	}
	t.dirty = false
}

// residence returns the directory's entry of an id; zero if there is none.
func (t *tx) residence(id object.ID) residence {
	p, at := t.open(id)
	return p.entries[at]
}

// entry returns where the directory says that an id lives; zero if it has no entry.
func (t *tx) entry(id object.ID) object.Location {
	p, at := t.open(id)
	return p.entries[at].Location
}

func (t *tx) setResidence(id object.ID, r *residence) {
	p, at := t.open(id)
	p.entries[at], t.dirty = *r, true
	if v := t.vacant[id.Table()]; v != nil {
		v.occupy(id, id)
	}
}

// deleteEntry removes an entry, and its past with it.
func (t *tx) deleteEntry(id object.ID, r *residence) {
	p, at := t.open(id)
	p.entries[at], t.dirty = residence{}, true
	if r.past {
		t.b.Delete(t.key(keyPast, id))
	}
}

// place makes an event the newest of an entry. What was the newest is kept beside it.
func (t *tx) place(id object.ID, r *residence, p *catalog.Placed) {
	if r.known {
		past := append(t.past(id, r), r.newest)
		if n := len(past) - maxPast; n > 0 {
			past = past[n:]
		}
		t.b.Set(t.key(keyPast, id), appendPast(nil, past))
		r.past = true
	}
	r.newest, r.known = *p, true
}

// past returns the places of an id before the newest one, oldest first.
func (t *tx) past(id object.ID, r *residence) []catalog.Placed {
	if !r.past {
		return nil
	}
	v, found := t.get(t.key(keyPast, id))
	if !found {
		return nil
	}
	past, err := decodePast(v)
	if err != nil {
		t.fail(err)
	}
	return past
}

// busyIn returns the batch that an id is part of; nil if none.
func (t *tx) busyIn(id object.ID) *batch {
	b, _ := t.busy(id)
	return b
}

// busy is busyIn, and reports whether the id's move was cancelled.
func (t *tx) busy(id object.ID) (b *batch, cancelled bool) {
	if t.unfinished == 0 {
		return nil, false
	}
	v, found := t.get(t.key(keyBusy, id))
	if !found {
		return nil, false
	}
	d := decoder{b: v}
	move := object.LocationVersion(d.uvarint())
	cancelled = len(d.b) > 0 && d.bool()
	b = t.batches[move]
	if d.end() != nil || b == nil {
		t.fail(fmt.Errorf("oracle: an object is part of move %d, which does not exist", move))
	}
	return b, cancelled
}

// cancel has a group that is being moved stay, if it is at its source when the step ends that is under way.
func (t *tx) cancel(id object.ID, b *batch) {
	if !b.release && b.step != discardStep && t.tables[id.Table()] == nil {
		t.b.Set(t.key(keyBusy, id), appendBool(binary.AppendUvarint(nil, uint64(b.move)), true))
	}
}

func (t *tx) setBusy(id object.ID, move object.LocationVersion) {
	t.b.Set(t.key(keyBusy, id), binary.AppendUvarint(nil, uint64(move)))
}

func (t *tx) deleteBusy(id object.ID) { t.b.Delete(t.key(keyBusy, id)) }

func (t *tx) saveBatch(b *batch) { t.b.Set(numberKey(keyBatch, uint64(b.move)), b.append(nil)) }

func (b *batch) append(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(b.move))
	dst = appendBool(appendBool(dst, b.release), b.done)
	dst = binary.AppendUvarint(dst, uint64(b.table))
	dst = binary.AppendUvarint(dst, uint64(b.from))
	dst = binary.AppendUvarint(dst, uint64(b.to))
	dst = binary.AppendVarint(appendIDs(dst, b.ids), b.started)
	if b.pin == catalog.KeepPins && b.origin == (catalog.Origin{}) && b.reasons == nil && b.step == moveStep {
		return dst
	}
	dst = appendWish(dst, b.pin, &b.origin, b.reasons)
	if b.step != moveStep {
		dst = append(dst, byte(b.step))
	}
	return dst
}

func decodeBatch(v []byte) (*batch, error) {
	d := decoder{b: v}
	b := &batch{move: object.LocationVersion(d.uvarint()), release: d.bool(), done: d.bool()}
	b.table = object.TableID(d.uint32())
	b.from, b.to = object.PartitionID(d.uint32()), object.PartitionID(d.uint32())
	b.ids, b.started = d.ids(), d.varint()
	if len(d.b) > 0 {
		b.pin, b.origin, b.reasons = d.wish(len(b.ids))
	}
	if len(d.b) > 0 {
		b.step = groupStep(d.byte())
	}
	return b, d.end()
}

// placed returns the descriptor that says how ids of a table, or of a group, are placed; nil
// where there is neither.
func (s *state) placed(id object.TableID) *catalog.Table {
	if t := s.tables[id]; t != nil {
		return t
	}
	s.deriveGroups()
	return s.groups[id]
}

// home returns the partition that the static rule gives an object; zero where the
// table is not static.
func (s *state) home(id object.ID) object.PartitionID {
	t := s.placed(id.Table())
	if t == nil || !t.Placement.Static || len(s.slots) == 0 {
		return 0
	}
	return s.slots[t.Slot(id)].Partition
}

func (s *state) partition(p object.PartitionID) *catalog.Partition {
	for i := range s.partitions {
		if s.partitions[i].ID == p {
			return &s.partitions[i]
		}
	}
	return nil
}

// allowed reports whether a partition may get objects of a table.
func (s *state) allowed(t *catalog.Table, p object.PartitionID) bool {
	described := s.partition(p)
	if described == nil {
		return false
	}
	_, ok := t.Rules.Allows(p, &described.PartitionLimits)
	return ok
}
