package publication

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/changelog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/resource/spill"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
)

// Catalog is the node's copy of the latest catalog.
type Catalog interface {
	Catalog() *catalog.Snapshot
	Refresh(ctx context.Context) error
}

// StreamConfig has the client and the resources of a stream.
type StreamConfig struct {
	Client  session.Streamer
	Catalog Catalog
	Format  *datum.Format
	// Timeout ends the stream if the client is silent for that long. 0 means no limit.
	Timeout time.Duration
	// A transaction that exceeds WorkMem bytes is sorted on Disk.
	Memory  *memory.Account
	Disk    *spill.Account
	WorkMem int64
	// Progress receives the state for pg_stat_replication. It is called from other goroutines.
	Progress func(pgcatalog.StreamProgress)
}

// Stream executes START_REPLICATION. It sends the transactions that commit at or after the command's position, but none that the
// slot has confirmed. It returns nil when the client ends the stream.
func (s *Slots) Stream(ctx context.Context, c *Command, cfg StreamConfig) error {
	lease, err := s.acquire(ctx, c.Slot)
	if err != nil {
		return err
	}
	defer s.release(ctx, lease)
	start := max(lease.Consumer().Position, c.Start.covers())
	if err := s.checkStart(ctx, start); err != nil {
		return err
	}
	format := *cfg.Format // the sender sets its labels
	sn := &sender{
		catalog: cfg.Catalog, database: s.Database, publications: c.Publications, encoder: rowEncoder{binary: c.Binary, format: &format},
		messages: c.Messages, described: make(map[object.OID][]string),
	}
	if err := sn.checkPublications(ctx); err != nil {
		return err
	}
	sn.reader, sn.orderer = lease.NewReader(start, cfg.Memory), newOrderer(cfg.Memory, cfg.Disk, cfg.WorkMem)
	defer sn.reader.Close()
	defer sn.orderer.close()
	sn.lists = newListReader(sn.orderer, sorters(cfg.Memory, cfg.Disk, cfg.WorkMem))
	defer sn.lists.close()
	sn.link = newLink(cfg, lease, s.Log.Clock(), start)
	return sn.link.run(ctx, sn.run)
}

// checkStart rejects a position in the future, because the stream would silently skip all transactions until then.
func (s *Slots) checkStart(ctx context.Context, start hlc.Timestamp) error {
	if start <= s.Log.Clock().Now() {
		return nil
	}
	now, err := s.Log.Now(ctx)
	if err != nil || start <= now {
		return err
	}
	return pgerror.New(pgerror.InvalidParameterValue, "requested starting point %s is ahead of the current position %s", End(start), End(now)).
		WithHint("Start at 0/0 to continue after the position that the slot has confirmed.")
}

// sender turns the transactions of the change log into messages.
type sender struct {
	catalog      Catalog
	database     object.OID
	publications []string
	messages     bool // the client wants logical decoding messages

	reader  *changelog.Reader
	orderer *orderer
	lists   *listReader
	encoder rowEncoder
	link    *link

	described map[object.OID][]string // the last description that was sent of each table
	timestamp hlc.Timestamp           // of the transaction that is being sent
	next      LSN                     // the position of its next change
	held      *catalog.Message        // see addMessage
}

// checkPublications fails if the latest catalog lacks one of the publications. The stream would otherwise let the client confirm
// changes that it has never seen.
func (s *sender) checkPublications(ctx context.Context) error {
	for _, name := range s.publications {
		exists := func() bool { return s.catalog.Catalog().ForDatabase(s.database).Publication(name) != nil }
		if exists() {
			continue
		}
		if err := s.catalog.Refresh(ctx); err != nil {
			return err
		}
		if !exists() {
			return pgerror.New(pgerror.UndefinedObject, "publication \"%s\" does not exist", name)
		}
	}
	return nil
}

// run sends transactions until it fails.
func (s *sender) run(ctx context.Context) error {
	for {
		tx, err := s.reader.Next(ctx)
		if tx != nil {
			err = s.sendTransaction(ctx, tx)
		}
		if err != nil {
			return err
		}
		s.link.advance(s.reader.Position())
	}
}

// adoptRules gives the orderer the rules of a transaction.
func (s *sender) adoptRules(ctx context.Context, tx *changelog.Transaction) error {
	if s.orderer.rules.applyTo(tx) {
		return nil
	}
	s.orderer.rules = newRules(tx, s.database, s.publications)
	maps.DeleteFunc(s.described, func(table object.OID, _ []string) bool { return tx.After.TableByOID(table) == nil })
	if s.orderer.rules.hasAllPublications() {
		return nil
	}
	if err := s.catalog.Refresh(ctx); err != nil { // the node's copy may be older than the transaction
		return err
	}
	return s.checkPublications(ctx)
}

// sendTransaction sends nothing if the transaction has no published changes.
func (s *sender) sendTransaction(ctx context.Context, tx *changelog.Transaction) error {
	if err := s.adoptRules(ctx, tx); err != nil {
		return err
	}
	s.timestamp = tx.Timestamp
	if err := s.readChanges(ctx); err != nil {
		return err
	}
	listed, err := s.lists.finish(ctx)
	if err != nil {
		return err
	}
	truncated, err := s.orderer.rules.truncated(listed)
	if err != nil {
		return err
	}
	changes, err := s.orderer.finish(ctx)
	if len(truncated.relations) > 0 {
		changes++
	}
	if err == nil {
		err = s.sendHeldMessage(ctx, changes == 0)
	}
	if changes == 0 || err != nil {
		return err
	}
	s.next = firstChange(tx.Timestamp, changes)
	err = s.link.send(ctx, s.next, 0, func(b []byte) []byte { return appendBegin(b, tx.Timestamp) })
	if err == nil && len(truncated.relations) > 0 {
		err = s.sendTruncation(ctx, truncated)
	}
	if err != nil {
		return err
	}
	if err := s.orderer.drain(ctx, s.sendChange); err != nil {
		return err
	}
	return s.link.finish(ctx, tx.Timestamp, 0, func(b []byte) []byte { return appendCommit(b, tx.Timestamp) })
}

// readChanges collects the records of the current transaction.
func (s *sender) readChanges(ctx context.Context) error {
	for {
		c, err := s.reader.Change(ctx)
		if c == nil {
			return err
		}
		switch change := (rowChange{id: c.ID, old: c.Old, new: c.New, order: c.Order}); {
		case c.ID.Table() == catalog.MessageTableID:
			err = s.addMessage(ctx, change)
		case c.Order != command.InChangeList:
			err = s.orderer.add(ctx, change)
		}
		if err != nil {
			return err
		}
	}
}

func (s *sender) sendTruncation(ctx context.Context, t *truncation) error {
	return s.send(ctx, 0, func(b []byte) []byte { return appendTruncate(b, t) }, t.relations...)
}

// sendChange sends a row change, a transactional message, or a TRUNCATE of a change list.
func (s *sender) sendChange(ctx context.Context, c rowChange) error {
	if c.id.Table() == catalog.MessageTableID {
		m, err := catalog.DecodeMessage(c.new)
		if err != nil {
			return err
		}
		at := s.next
		return s.send(ctx, int64(len(m.Content)), func(b []byte) []byte { return appendMessage(b, at, m) })
	}
	r := s.orderer.relationOf(c)
	if c.listed != 0 {
		target := s.lists.targetOf(c)
		if target.truncation != nil {
			return s.sendTruncation(ctx, target.truncation)
		}
		r = target.relation
	}
	before, after, err := r.decode(c)
	if err != nil {
		return err
	}
	types := s.orderer.rules.catalog // as of the commit
	if err := cmp.Or(types.ExtendRow(r.table, before), types.ExtendRow(r.table, after)); err != nil {
		return err
	}
	s.encoder.format.Labels = types
	return s.send(ctx, r.minBytes(before, after), func(b []byte) []byte { return s.encoder.appendChange(b, r, before, after) }, r)
}

// send sends the next change of the open transaction, after the descriptions that the client still lacks.
func (s *sender) send(ctx context.Context, minBytes int64, message func([]byte) []byte, relations ...*relation) error {
	for _, r := range relations {
		if err := s.announce(ctx, r); err != nil {
			return err
		}
	}
	at := s.next
	s.next += changeStep
	return s.link.send(ctx, at, minBytes, message)
}

// announce describes a relation if its description has changed.
func (s *sender) announce(ctx context.Context, r *relation) error {
	if r.description == nil {
		r.description = describe(s.orderer.rules.catalog, r)
	}
	if slices.Equal(s.described[r.sentAs.OID], r.description) {
		return nil
	}
	s.described[r.sentAs.OID] = r.description
	for _, m := range r.description { // as in PostgreSQL, they have no position
		if err := s.link.send(ctx, 0, 0, func(b []byte) []byte { return append(b, m...) }); err != nil {
			return err
		}
	}
	return nil
}
