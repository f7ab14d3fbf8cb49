package oracle

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/changelog"
	"github.com/ssmr/ssmr/internal/coordination/deadlock"
	"github.com/ssmr/ssmr/internal/format/formattest"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/oracle/codec"
	"github.com/ssmr/ssmr/oracle/state"
)

// openFormats opens a golden file, with short samples for the types that package catalog tests.
func openFormats(t *testing.T, name string) *formattest.File {
	g := formattest.Open(t, name)
	formattest.Use(g, func(n int) catalog.Table { return catalog.Table{ID: object.TableID(n), OID: 1, Schema: 2} })
	formattest.Use(g, func(n int) catalog.Definition { return catalog.Definition{OID: object.OID(n)} })
	formattest.Use(g, func(n int) catalog.Entry { return catalog.Entry{OID: object.OID(n)} })
	formattest.Use(g, func(n int) catalog.Role { return catalog.Role{ID: object.RoleID(n)} })
	formattest.Use(g, func(int) pgerror.Error { return pgerror.Error{Code: pgerror.InternalError} })
	return g
}

func TestFormatOfMessages(t *testing.T) { bubble.Test(t, testFormatOfMessages) }

func testFormatOfMessages(t *testing.T) {
	g := openFormats(t, "oracle-messages")
	g.Constants("oracle methods", formattest.Names{
		"locate": methodLocate, "assign": methodAssign, "release": methodRelease, "move": methodMove,
		"sequence": methodSequence, "schema": methodSchema, "catalog": methodCatalog, "initialise": methodInitialise,
		"moves": methodMoves, "history": methodHistory, "conclude": methodFinalize, "renew": methodRenew,
		"await": methodFenceWait, "places": methodPlaces, "cancel moves": methodCancelMoves, "installed": methodInstalled,
		"explicit placements":    methodExplicitPlacements,
		"backup status":          methodBackupStatus,
		"swap cluster":           methodSwapCluster,
		"return sequence values": methodReturnSequenceValues,
	})
	g.Constants("frames of the update stream", formattest.Names{
		"hello": frameHello, "updates": frameUpdates, "catalog": frameCatalog, "heartbeat": frameHeartbeat,
		"not leader": frameNotLeader,
	})
	g.Constants("change log of version 12", formattest.Names{
		"change consumer": methodChangeConsumer, "status": methodChangeLogStatus, "catalog history": methodCatalogHistory, "catalog at": methodCatalogAt,
		"timestamp frame": frameTimestamp,
	})
	formattest.Use(g, func(int) json.RawMessage { return json.RawMessage("1") })
	formattest.JSON[historyRequest](g, "catalog history request")
	formattest.JSON[historyReply](g, "catalog history reply")
	formattest.JSON[state.ConsumerResult](g, "consumer reply")
	formattest.JSON[changelog.Status](g, "change log status")
	g.Constants("sequence history of version 12", formattest.Names{"method": methodSequenceHistory})
	formattest.JSON[changelog.SequenceRequest](g, "sequence history request")
	formattest.JSON[sequenceHistoryReply](g, "sequence history reply")
	g.Constants("oracle streams", formattest.Names{"updates": streamUpdates})
	formattest.JSON[state.CatalogDelta](g, "catalog delta")
	emptied, _ := json.Marshal(state.CatalogDelta{Policies: []catalog.PlacementPolicy{}, Roles: []catalog.Role{}, Settings: []catalog.Setting{}, Schemas: []catalog.Schema{}})
	g.Bytes("catalog delta that empties lists", emptied)
	formattest.Use(g, func(n int) state.CatalogDelta { return state.CatalogDelta{Version: uint64(n)} })
	formattest.JSON[state.SchemaRequest](g, "schema change request")
	formattest.JSON[schemaReply](g, "schema change reply")
	formattest.JSON[deadlock.Wait](g, "wait for a fenced table")

	formattest.Binary(g, "locate request", new(formattest.Fill[locateRequest](g)), func(m *locateRequest) []byte { return m.append(nil) }, decodeLocateRequest)
	formattest.Binary(g, "locate reply", new(formattest.Fill[locateAnswer](g)), func(m *locateAnswer) []byte { return m.append(nil) }, decodeLocateAnswer)
	formattest.Binary(g, "assign request", formattest.Fill[[]catalog.LocationAssignment](g), formattest.Appender(appendAssignRequest), decodeAssignRequest)
	formattest.Binary(g, "assign reply", formattest.Fill[[]state.AssignResult](g), formattest.Appender(appendAssigned), decodeAssigned)
	formattest.Binary(g, "move request", new(formattest.Fill[catalog.MoveRequest](g)), formattest.Appender(appendMoveRequest), decodeMoveRequest)
	formattest.Binary(g, "move reply", formattest.Fill[[]catalog.MoveResult](g), formattest.Appender(appendMoveResults),
		func(b []byte) ([]catalog.MoveResult, error) { return decodeMoveResults(b), nil })
	formattest.Binary(g, "sequence reply", formattest.Fill[state.SequenceAllocation](g), formattest.Appender(appendSequenceAllocation), decodeSequenceAllocation)
	formattest.Binary(g, "location updates", formattest.Fill[[]state.LocationUpdate](g), formattest.Appender(appendUpdates), decodeUpdates)
	formattest.Binary(g, "placement history", formattest.Fill[[]catalog.PlacementEvent](g), formattest.Appender(codec.AppendPlacements), codec.DecodePlacements)
	formattest.Binary(g, "explicit placements", formattest.Fill[explicitPlacementsReply](g), formattest.Appender(appendExplicitPlacements), decodeExplicitPlacements)
	g.Bytes("catalog reply: ask again", askAgain)
	g.Constants("large catalogs of version 14", formattest.Names{"stream mark": streamMark, "piece frame": framePiece})
	g.Constants("large replies", formattest.Names{"mark": largeReplyMark, "page method": methodReplyPage})

	// These requests have no separate encoder, so capture the bytes that a client sends.
	transport := newTransport()
	record := func(name string, method uint16, reply []byte) {
		transport.Handle(method, func(_ context.Context, _ object.NodeID, req []byte) ([]byte, error) {
			g.Lines("oracle call: "+name, "request "+formattest.Escape(req), strings.TrimSpace("reply "+formattest.Escape(reply)))
			return reply, nil
		})
	}
	record("catalog", methodCatalog, nil)
	record("sequence", methodSequence, appendSequenceAllocation(nil, state.SequenceAllocation{}))
	record("conclude", methodFinalize, []byte{7})
	record("renew", methodRenew, []byte{0})
	record("history", methodHistory, codec.AppendPlacements(nil, nil))
	record("places", methodPlaces, codec.AppendPlacements(nil, make([]catalog.PlacementEvent, 1)))
	record("initialise", methodInitialise, []byte{1})
	client, err := NewClient(ClientConfig{Transport: transport, Nodes: onlyNodeA})
	if err != nil {
		t.Fatal(err)
	}
	ctx := t.Context()
	c := &Cache{client: client, ctx: ctx, catalogTxns: new(catalogTxnRegistry)}
	c.snapshot.Store(&catalog.Snapshot{Version: 300})
	txn := &CatalogTxn{id: object.TransactionID{Node: "a", Incarnation: 1, Sequence: 2}}
	txn.claimed.Store(true)
	c.renewCatalogTxns([]*CatalogTxn{txn})
	_, sequenceErr := c.fetchSequenceBlock(ctx, &catalog.Definition{OID: 1, Sequence: &catalog.Sequence{State: 2}}, 3, 4)
	invalidated, finalizeErr := c.finalize(ctx, &state.FinalizeCatalogTxn{Txn: txn.id})
	_, historyErr := c.History(ctx, "object")
	_, placesErr := c.Places(ctx, []object.ID{"object"})
	err = errors.Join(sequenceErr, finalizeErr, historyErr, placesErr, c.fetchCatalog(ctx, true), client.Initialise(ctx, nil, catalog.Cluster{}))
	if err != nil || invalidated != 7 || !txn.expired.Load() {
		t.Errorf("the replies decode to voided = %d, lost = %t, %v", invalidated, txn.expired.Load(), err)
	}

	subscriber, leader := net.Pipe()
	ended := make(chan error, 1)
	go func() { ended <- c.receive(ctx, subscriber, time.Minute) }()
	hello := make([]byte, 100)
	n, _ := leader.Read(hello)
	g.Bytes("first frame of the update stream", hello[:n])
	_ = leader.Close()
	<-ended
}
