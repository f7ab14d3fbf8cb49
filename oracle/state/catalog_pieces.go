package state

import (
	"iter"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
)

// A delta may be as large as the catalog. Log entries, frames of the update stream and a node's saved copy therefore carry it in
// pieces, followed by its header. The receiver only collects the pieces, so nothing takes effect before the header.

// pieceBytes is the size at which a piece ends. A delta with only one piece thus fits into a log entry with its header.
func pieceBytes() int { return inject.Shrink(inject.CatalogPieces, maxPublishedBytes/2, 1<<10) }

// Pieces returns deltas that together have the items of d's lists, and nothing else. It encodes the items as it proceeds.
func (d *CatalogDelta) Pieces() iter.Seq[*CatalogDelta] {
	return func(yield func(*CatalogDelta) bool) {
		w := &pieceWriter{yield: yield}
		addItems(w, d.Tables, &w.piece.Tables)
		addItems(w, d.Removed, &w.piece.Removed)
		addItems(w, d.Entries, &w.piece.Entries)
		addItems(w, d.RemovedEntries, &w.piece.RemovedEntries)
		addItems(w, d.Definitions, &w.piece.Definitions)
		addItems(w, d.RemovedDefinitions, &w.piece.RemovedDefinitions)
		addItems(w, d.Schemas, &w.piece.Schemas)
		addItems(w, d.ChangedSchemas, &w.piece.ChangedSchemas)
		addItems(w, d.RemovedSchemas, &w.piece.RemovedSchemas)
		addItems(w, d.Policies, &w.piece.Policies)
		addItems(w, d.Roles, &w.piece.Roles)
		addItems(w, d.Settings, &w.piece.Settings)
		w.flush()
	}
}

type pieceWriter struct {
	yield   func(*CatalogDelta) bool
	stopped bool
	piece   CatalogDelta
	bytes   int
}

func (w *pieceWriter) flush() {
	if w.bytes > 0 && !w.stopped {
		w.stopped = !w.yield(new(w.piece))
	}
	w.piece, w.bytes = CatalogDelta{}, 0
}

// addItems appends items to list, which is a field of w.piece.
func addItems[T any](w *pieceWriter, items []T, list *[]T) {
	for i := 0; i < len(items) && !w.stopped; i++ {
		size := encodedSize(items[i]) + len(",")
		if w.bytes+size > pieceBytes() {
			w.flush()
		}
		*list = append(*list, items[i])
		w.bytes += size
	}
}

// Header returns d without the items of its lists. A complete list stays distinct from nil, because it may have no items.
func (d *CatalogDelta) Header() *CatalogDelta {
	return &CatalogDelta{
		Version: d.Version, Base: d.Base, Full: d.Full, Slots: d.Slots, Cluster: d.Cluster,
		Schemas: d.Schemas[:0:0], Policies: d.Policies[:0:0], Roles: d.Roles[:0:0], Settings: d.Settings[:0:0],
	}
}

// Join returns the delta that has the header d and the given pieces. It does not modify them.
func (d *CatalogDelta) Join(pieces []*CatalogDelta) *CatalogDelta {
	if len(pieces) == 0 {
		return d
	}
	whole := d.Header()
	for _, p := range slices.Concat([]*CatalogDelta{d}, pieces) {
		whole.Tables = append(whole.Tables, p.Tables...)
		whole.Removed = append(whole.Removed, p.Removed...)
		whole.Entries = append(whole.Entries, p.Entries...)
		whole.RemovedEntries = append(whole.RemovedEntries, p.RemovedEntries...)
		whole.Definitions = append(whole.Definitions, p.Definitions...)
		whole.RemovedDefinitions = append(whole.RemovedDefinitions, p.RemovedDefinitions...)
		whole.Schemas = append(whole.Schemas, p.Schemas...)
		whole.ChangedSchemas = append(whole.ChangedSchemas, p.ChangedSchemas...)
		whole.RemovedSchemas = append(whole.RemovedSchemas, p.RemovedSchemas...)
		whole.Policies = append(whole.Policies, p.Policies...)
		whole.Roles = append(whole.Roles, p.Roles...)
		whole.Settings = append(whole.Settings, p.Settings...)
	}
	return whole
}

// Split moves the items of a large delta into pieces, which the caller must send before p. It does nothing if the delta is small, or if
// the cluster does not accept pieces for it.
func (p *PreparedChanges) Split(cluster *catalog.Cluster) (pieces []*PreparedChanges) {
	items, rest := p.Delta, p.Delta.Header()
	if !cluster.Has(format.LargeCatalogs) {
		if p.Restore != RestoreCommit || !cluster.Has(format.RestorePieces) {
			return nil
		}
		// Older nodes read only the lists of the objects that a restore cannot stage.
		items = &CatalogDelta{Entries: items.Entries, Definitions: items.Definitions, Policies: items.Policies, Roles: items.Roles}
		rest = new(*p.Delta)
		rest.Entries, rest.Definitions, rest.Policies, rest.Roles = nil, nil, nil, nil
	}
	for d := range items.Pieces() {
		pieces = append(pieces, &PreparedChanges{Txn: p.Txn, Restore: ChangesPiece, Pieces: len(pieces), Delta: d})
	}
	if len(pieces) <= 1 {
		return nil
	}
	p.Delta, p.Pieces = rest, len(pieces)
	return pieces
}

// IsPiece reports whether p, which may be nil, is a result of Split.
func (p *PreparedChanges) IsPiece() bool { return p != nil && p.Restore == ChangesPiece }

// addPieces adds pieces to the record. They replace those of an earlier attempt to commit.
func (c *catalogTxnRecord) addPieces(pieces map[int]*CatalogDelta) {
	if c.Pieces == nil && len(pieces) > 0 {
		c.Pieces = make(map[int]*CatalogDelta)
	}
	maps.Copy(c.Pieces, pieces)
}

// withPieces undoes Split. It returns nil if a piece is missing. c may be nil.
func (c *catalogTxnRecord) withPieces(p *PreparedChanges) *PreparedChanges {
	if p.IsPiece() || p.Pieces == 0 {
		return p
	}
	var pieces []*CatalogDelta
	for i := range p.Pieces {
		if c == nil || c.Pieces[i] == nil {
			return nil
		}
		pieces = append(pieces, c.Pieces[i])
	}
	whole := *p
	whole.Delta, whole.Pieces = p.Delta.Join(pieces), 0
	return &whole
}
