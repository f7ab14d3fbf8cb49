package rpc

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/coordination/deadlock"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
)

// Size is a number of objects and the total bytes of their keys and values.
type Size struct {
	Objects int64 `json:"objects"`
	Bytes   int64 `json:"bytes"`
}

// Status is one replica's current view of its partition.
type Status struct {
	Partition object.PartitionID `json:"partition"`
	Node      object.NodeID      `json:"node"` // node that reported this status
	Leader    object.NodeID      `json:"leader"`
	Leading   bool               `json:"leading"`
	Replicas  []object.NodeID    `json:"replicas"`
	Applied   uint64             `json:"applied"` // index of the last applied log entry
	Size      Size               `json:"size"`
	// Tables holds the size of each table that has objects in this partition.
	Tables map[object.TableID]Size `json:"tables"`
	// CommandsPerSecond is the rate of commands and reads that this node served for the partition over the last few
	// seconds.
	CommandsPerSecond float64 `json:"commandsPerSecond"`
	// Commands is their number since the replica started. It is not sent to other nodes.
	Commands uint64 `json:"-"`
	// UnbuiltIndexes lists the local indexes that this partition has not finished building.
	UnbuiltIndexes []command.BuildIndex `json:"unbuilt,omitempty"`
	Markers        int64                `json:"markers"`  // IDs that have a record but no object
	Outgoing       int64                `json:"outgoing"` // outgoing moves whose source is not cleaned up yet
	Parked         int                  `json:"parked"`
	Cursors        int                  `json:"cursors"` // open cursors on the whole node
	Pins           int                  `json:"pins"`    // pinned states on the whole node
	Rejected       uint64               `json:"refused"` // commands and reads rejected since the node started
	Failed         string               `json:"failed,omitempty"`
}

// Transaction describes a transaction as seen by one partition.
type Transaction struct {
	ID        object.TransactionID     `json:"id"`
	Partition object.PartitionID       `json:"partition"`
	State     command.TransactionState `json:"state"`
	// Owner is the session's transaction on whose behalf this transaction runs, or zero if there is none. The row
	// locks of Owner do not block this transaction.
	Owner        object.TransactionID   `json:"owner"`
	Participants []object.PartitionID   `json:"participants,omitempty"`
	Waiting      bool                   `json:"waiting,omitempty"`
	WaitsFor     []object.TransactionID `json:"waitsFor,omitempty"`
	// Age is how long the partition's leader has seen the transaction in this state. It is negative if the leader's
	// recovery loop has not seen the transaction yet.
	Age time.Duration `json:"age"`
}

// Lock describes a lock that is held or requested in a partition.
type Lock struct {
	Partition object.PartitionID `json:"partition"`
	// Span is the locked key range. An empty span covers everything. Object is set if the lock covers a single
	// object.
	Span        command.Span         `json:"span"`
	Object      object.ID            `json:"object,omitempty"`
	Mode        string               `json:"mode"`
	Transaction object.TransactionID `json:"transaction"` // zero for a command outside a transaction
	Waiting     bool                 `json:"waiting,omitempty"`
	// Session is the process ID of a session that waits for the lock, and WaitsFor lists the transactions that block it.
	Session  uint32                 `json:"session,omitempty"`
	WaitsFor []object.TransactionID `json:"waits_for,omitempty"`
}

// Inspection is a leader's report on its transactions and locks. Locks are sent as WireLock because object IDs
// are arbitrary bytes, which JSON strings would not preserve.
type Inspection struct {
	Transactions []Transaction `json:"transactions"`
	Locks        []WireLock    `json:"locks"`
}

// WireLock is a Lock whose object IDs are in separate fields.
type WireLock struct {
	Lock
	Start  []byte `json:"start,omitempty"`
	End    []byte `json:"end,omitempty"`
	Object []byte `json:"id,omitempty"`
}

// Installation is a large transaction that a partition has prepared and not fully applied. The zero value means none.
type Installation struct {
	Transaction object.TransactionID
	Committed   bool
}

// LeaderStatus implements Service.
func (r Remote) LeaderStatus(ctx context.Context, p object.PartitionID, tables ...object.TableID) (Status, error) {
	req := partitionRequest(p)
	if len(tables) > 0 {
		req = wire.AppendUvarints(req, tables)
	}
	var status Status
	answer, err := r.Call(ctx, r.Node, MethodStatus, req)
	if err == nil {
		err = format.Unmarshal(answer, &status)
	}
	return status, err
}

func (s handlers) handleStatus(ctx context.Context, _ object.NodeID, req []byte) ([]byte, error) {
	in := newWireDecoder(req)
	p := in.partition()
	var tables []object.TableID
	if in.Len() > 0 {
		tables = in.tables()
	}
	if err := in.Done(); err != nil {
		return nil, err
	}
	status, err := s.LeaderStatus(ctx, p, tables...)
	if err != nil {
		return nil, err
	}
	return json.Marshal(status)
}

// Inspect implements Service.
func (r Remote) Inspect(ctx context.Context, p object.PartitionID, locks bool) (Inspection, error) {
	var found Inspection
	answer, err := r.Call(ctx, r.Node, MethodTransactions, wire.AppendBool(partitionRequest(p), locks))
	if err == nil {
		err = format.Unmarshal(answer, &found)
	}
	return found, err
}

func (s handlers) handleTransactions(ctx context.Context, _ object.NodeID, req []byte) ([]byte, error) {
	in := newWireDecoder(req)
	p, locks := in.partition(), in.flag()
	if err := in.Done(); err != nil {
		return nil, err
	}
	out, err := s.Inspect(ctx, p, locks)
	if err != nil {
		return nil, err
	}
	return json.Marshal(out)
}

// Installation implements Service.
func (r Remote) Installation(ctx context.Context, p object.PartitionID, tables []object.TableID) (Installation, error) {
	b, err := r.Call(ctx, r.Node, MethodInstallation, wire.AppendUvarints(partitionRequest(p), tables))
	if err != nil {
		return Installation{}, err
	}
	in := newWireDecoder(b)
	return Installation{in.transaction(), in.flag()}, in.Done()
}

func (s handlers) handleInstallation(ctx context.Context, _ object.NodeID, req []byte) ([]byte, error) {
	in := newWireDecoder(req)
	p, tables := in.partition(), in.tables()
	if err := in.Done(); err != nil {
		return nil, err
	}
	found, err := s.Installation(ctx, p, tables)
	return wire.AppendBool(appendTransaction(nil, found.Transaction), found.Committed), err
}

// PlacementGroupSizes implements Service.
func (r Remote) PlacementGroupSizes(ctx context.Context, p object.PartitionID, groups []object.ID) ([]*Size, error) {
	answer, err := r.Call(ctx, r.Node, MethodPlacementGroupSizes, wire.AppendStrings(partitionRequest(p), groups))
	if err != nil {
		return nil, err
	}
	in := newWireDecoder(answer)
	sizes := make([]*Size, in.Count(1))
	for i := range sizes {
		if in.flag() {
			sizes[i] = &Size{Objects: int64(in.Uvarint()), Bytes: int64(in.Uvarint())}
		}
	}
	if in.Done() != nil || len(sizes) != len(groups) {
		return nil, ErrMalformed
	}
	return sizes, nil
}

func (s handlers) handlePlacementGroupSizes(ctx context.Context, _ object.NodeID, req []byte) ([]byte, error) {
	in := newWireDecoder(req)
	p := in.partition()
	groups := make([]object.ID, in.Count(1))
	for i := range groups {
		groups[i] = object.ID(in.Bytes())
	}
	if err := in.Done(); err != nil {
		return nil, err
	}
	sizes, err := s.PlacementGroupSizes(ctx, p, groups)
	if err != nil {
		return nil, err
	}
	answer := binary.AppendUvarint(nil, uint64(len(sizes)))
	for _, size := range sizes {
		answer = wire.AppendBool(answer, size != nil)
		if size != nil {
			answer = binary.AppendUvarint(binary.AppendUvarint(answer, uint64(size.Objects)), uint64(size.Bytes))
		}
	}
	return answer, nil
}

// GroupPage is a result of Service.ListPlacementGroups.
type GroupPage struct {
	// Sizes is keyed by placement group. If one is on several pages, its size is the sum.
	Sizes map[object.ID]Size
	Next  object.ID // "" on the last page
}

// ListPlacementGroups implements Service.
func (r Remote) ListPlacementGroups(ctx context.Context, p object.PartitionID, tables []object.TableID, from object.ID) (GroupPage, error) {
	answer, err := r.Call(ctx, r.Node, MethodListPlacementGroups, wire.AppendBytes(wire.AppendUvarints(partitionRequest(p), tables), from))
	if err != nil {
		return GroupPage{}, err
	}
	in := newWireDecoder(answer)
	page := GroupPage{Sizes: make(map[object.ID]Size), Next: object.ID(in.Text())}
	for range in.Count(3) {
		id := object.ID(in.Text())
		page.Sizes[id] = Size{Objects: in.Varint(), Bytes: in.Varint()}
	}
	return page, in.Done()
}

func (s handlers) handleListPlacementGroups(ctx context.Context, _ object.NodeID, req []byte) ([]byte, error) {
	in := newWireDecoder(req)
	p, tables, from := in.partition(), in.tables(), object.ID(in.Text())
	if err := in.Done(); err != nil {
		return nil, err
	}
	page, err := s.ListPlacementGroups(ctx, p, tables, from)
	if err != nil {
		return nil, err
	}
	answer := binary.AppendUvarint(wire.AppendBytes(nil, page.Next), uint64(len(page.Sizes)))
	for id, size := range page.Sizes {
		answer = binary.AppendVarint(binary.AppendVarint(wire.AppendBytes(answer, id), size.Objects), size.Bytes)
	}
	return answer, nil
}

// WaitsOf returns the waits of transactions as edges between their owners.
func WaitsOf(transactions []Transaction) (list []deadlock.Wait) {
	for _, t := range transactions {
		for _, holder := range t.WaitsFor {
			list = append(list, deadlock.Wait{Waiter: cmp.Or(t.Owner, t.ID), Holder: holder})
		}
	}
	return list
}
