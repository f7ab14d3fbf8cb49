package oracle

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format/formattest"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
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

func encodeCommand(c logCommand) []byte { return c.append(nil) }

func binaryCommand[T any](g *formattest.File, name string, edits ...func(*T)) {
	formattest.Binary(g, "oracle command: "+name, any(new(formattest.Fill(g, edits...))).(logCommand), encodeCommand, decodeCommand)
}

// jsonCommand records the kind byte and the JSON of a command separately, because a command with every field filled
// in would not pass checkCommand.
func jsonCommand[T any](g *formattest.File, name string) {
	g.Bytes("kind of oracle command: "+name, any(new(T)).(logCommand).append(nil)[:1])
	formattest.JSON[T](g, "oracle command: "+name)
}

func TestFormatOfCommands(t *testing.T) {
	g := openFormats(t, "oracle-commands")
	g.Constants("oracle command kinds", formattest.Names{
		"initialise": kindInitialise, "assign": kindAssign, "begin moves": kindBeginMoves,
		"begin releases": kindBeginReleases, "finish": kindFinish, "settled": kindSettled, "sequence": kindSequence,
		"create table": kindCreateTable, "alter table": kindAlterTable, "drop tables": kindDropTables,
		"truncate": kindTruncate, "advance": kindAdvance, "adopt": kindBackfillDirectory, "clean": kindPurgeDirectory,
		"raise floor": kindRaiseFloor, "begin whole": kindBeginAllMoves, "change policy": kindChangePolicy,
		"change partition": kindChangePartition, "assign from": kindAssignWithOrigin, "begin from": kindBeginMovesWithOrigin,
		"restart sequence": kindRestartSequence, "change roles": kindChangeRoles, "change entries": kindChangeEntries,
		"change schema": kindChangeSchema, "claim draft": kindClaimForCatalogTxn, "prepare draft": kindPrepareCatalogTxn,
		"conclude draft": kindFinalizeCatalogTxn, "clean from": kindPurgeDirectoryRange, "change definitions": kindChangeDefinitions,
		"cancel moves": kindCancelMoves, "unfence": kindUnfence,
	})
	g.Constants("results of moving an object", formattest.Names{
		"stays": outcomeStayed, "gone": outcomeDeparted, "deferred": outcomeDeferred, "follows": outcomeNextBatch, "copying": outcomeCopying, "switched": outcomeSwitched,
		"cancelled": outcomeCancelled, "locked": outcomeLocked,
	})
	jsonCommand[initialiseCluster](g, "initialise")
	jsonCommand[createTable](g, "create table")
	jsonCommand[alterTable](g, "alter table")
	jsonCommand[dropTables](g, "drop tables")
	jsonCommand[truncateTables](g, "truncate")
	jsonCommand[advanceJob](g, "advance")
	jsonCommand[changePolicy](g, "change policy")
	jsonCommand[changePartition](g, "change partition")
	jsonCommand[restartSequence](g, "restart sequence")
	jsonCommand[changeRoles](g, "change roles")
	jsonCommand[changeSchema](g, "change schema")
	jsonCommand[changeEntries](g, "change entries")
	jsonCommand[changeDefinitions](g, "change definitions")
	jsonCommand[claimForCatalogTxn](g, "claim")
	jsonCommand[prepareCatalogTxn](g, "prepare")
	jsonCommand[finalizeCatalogTxn](g, "conclude")

	binaryCommand[assignLocations](g, "assign")
	binaryCommand(g, "assign without origins", func(c *assignLocations) {
		*c = assignLocations{items: []catalog.LocationAssignment{{ID: "id", Partition: 1}}}
	})
	binaryCommand(g, "begin moves", func(c *beginMoves) { c.reasons[1] = c.origin.User }) // a repeated string is encoded as an index
	binaryCommand(g, "begin moves without an origin", func(c *beginMoves) {
		*c = beginMoves{to: c.to, ids: c.ids, at: c.at, allOrNothing: true, batchSize: c.batchSize}
	})
	binaryCommand(g, "begin single moves", func(c *beginMoves) { *c = beginMoves{to: c.to, ids: c.ids, at: c.at} })
	binaryCommand[cancelMoves](g, "cancel moves")
	binaryCommand[beginReleases](g, "begin releases")
	binaryCommand[finishBatch](g, "finish")
	binaryCommand[removeCleanedUpMoves](g, "settled")
	binaryCommand[allocateSequence](g, "allocate")
	binaryCommand[backfillDirectory](g, "adopt")
	binaryCommand[purgeDirectory](g, "clean")
	binaryCommand(g, "clean all tables", func(c *purgeDirectory) { c.from, c.tables = 0, 0 })
	binaryCommand[raiseFloor](g, "raise floor")
	binaryCommand[unfenceTables](g, "unfence")
}

func TestFormatOfMessages(t *testing.T) {
	g := openFormats(t, "oracle-messages")
	g.Constants("oracle methods", formattest.Names{
		"locate": methodLocate, "assign": methodAssign, "release": methodRelease, "move": methodMove,
		"sequence": methodSequence, "schema": methodSchema, "catalog": methodCatalog, "initialise": methodInitialise,
		"moves": methodMoves, "history": methodHistory, "conclude": methodFinalize, "renew": methodRenew,
		"await": methodFenceWait, "places": methodPlaces, "cancel moves": methodCancelMoves, "installed": methodInstalled,
	})
	g.Constants("frames of the update stream", formattest.Names{
		"hello": frameHello, "updates": frameUpdates, "catalog": frameCatalog, "heartbeat": frameHeartbeat,
		"not leader": frameNotLeader,
	})
	g.Constants("oracle streams", formattest.Names{"updates": streamUpdates})
	formattest.JSON[catalogDelta](g, "catalog delta")
	emptied, _ := json.Marshal(catalogDelta{Policies: []catalog.PlacementPolicy{}, Roles: []catalog.Role{}, Settings: []catalog.Setting{}, Schemas: []catalog.Schema{}})
	g.Bytes("catalog delta that empties lists", emptied)
	formattest.Use(g, func(n int) catalogDelta { return catalogDelta{Version: uint64(n)} })
	formattest.JSON[schemaRequest](g, "schema change request")
	formattest.JSON[schemaReply](g, "schema change reply")
	formattest.JSON[FenceWait](g, "wait for a fenced table")

	formattest.Binary(g, "locate request", new(formattest.Fill[locateRequest](g)), func(m *locateRequest) []byte { return m.append(nil) }, decodeLocateRequest)
	formattest.Binary(g, "locate reply", new(formattest.Fill[locateAnswer](g)), func(m *locateAnswer) []byte { return m.append(nil) }, decodeLocateAnswer)
	formattest.Binary(g, "assign request", formattest.Fill[[]catalog.LocationAssignment](g), formattest.Appender(appendAssignRequest), decodeAssignRequest)
	formattest.Binary(g, "assign reply", formattest.Fill[[]assignResult](g), formattest.Appender(appendAssigned), decodeAssigned)
	formattest.Binary(g, "move request", new(formattest.Fill[catalog.MoveRequest](g)), formattest.Appender(appendMoveRequest), decodeMoveRequest)
	formattest.Binary(g, "move reply", formattest.Fill[[]catalog.MoveResult](g), formattest.Appender(appendMoveResults),
		func(b []byte) ([]catalog.MoveResult, error) { return decodeMoveResults(b), nil })
	formattest.Binary(g, "sequence reply", formattest.Fill[sequenceAllocation](g), func(t sequenceAllocation) []byte { return t.append(nil) }, decodeSequenceAllocation)
	formattest.Binary(g, "location updates", formattest.Fill[[]LocationUpdate](g), formattest.Appender(appendUpdates), decodeUpdates)
	formattest.Binary(g, "placement history", formattest.Fill[[]catalog.PlacementEvent](g), formattest.Appender(appendPlacements), decodePlacements)
	g.Bytes("catalog reply: ask again", askAgain)

	// These requests have no separate encoder, so capture the bytes that a client sends.
	transport := newTransport()
	record := func(name string, method uint16, reply []byte) {
		transport.Handle(method, func(_ context.Context, _ object.NodeID, req []byte) ([]byte, error) {
			g.Lines("oracle call: "+name, "request "+formattest.Escape(req), strings.TrimSpace("reply "+formattest.Escape(reply)))
			return reply, nil
		})
	}
	record("catalog", methodCatalog, nil)
	record("sequence", methodSequence, new(sequenceAllocation).append(nil))
	record("conclude", methodFinalize, []byte{7})
	record("renew", methodRenew, []byte{0})
	record("history", methodHistory, appendPlacements(nil, nil))
	record("places", methodPlaces, appendPlacements(nil, make([]catalog.PlacementEvent, 1)))
	record("initialise", methodInitialise, []byte{1})
	client, err := NewClient(ClientConfig{Transport: transport, Replicas: []object.NodeID{"a"}})
	if err != nil {
		t.Fatal(err)
	}
	ctx := t.Context()
	c := &Cache{client: client, ctx: ctx, catalogTxns: new(catalogTxnRegistry)}
	c.snapshot.Store(&catalog.Snapshot{Version: 300})
	c.sequences.holder = 4
	draft := &CatalogTxn{id: object.TransactionID{Node: "a", Incarnation: 1, Sequence: 2}}
	draft.claimed.Store(true)
	c.renewCatalogTxns([]*CatalogTxn{draft})
	_, sequenceErr := c.fetchSequenceBlock(ctx, &catalog.Definition{OID: 1, Sequence: &catalog.Sequence{State: 2}}, 3)
	voided, concludeErr := c.finalize(ctx, &finalizeCatalogTxn{Txn: draft.id})
	_, historyErr := c.History(ctx, "object")
	_, placesErr := c.Places(ctx, []object.ID{"object"})
	err = errors.Join(sequenceErr, concludeErr, historyErr, placesErr, c.fetchCatalog(ctx, true), client.Initialise(ctx, nil))
	if err != nil || voided != 7 || !draft.expired.Load() {
		t.Errorf("the replies decode to voided = %d, lost = %t, %v", voided, draft.expired.Load(), err)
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

func TestFormatOfRecords(t *testing.T) {
	g := openFormats(t, "oracle-records")
	g.Constants("key prefixes of the oracle", formattest.Names{
		"counters": keyCounters, "cluster": keyCluster, "table": keyTable, "sequence": keySequence,
		"directory": keyDirectory, "busy": keyBusy, "batch": keyBatch, "history": keyMoveHistory, "job": keyJob,
		"request": keyRequest, "policy": keyPolicy, "role": keyRole, "settings": keySettings, "past": keyPlacementHistory,
		"entry": keyEntry, "schema": keySchema, "draft": keyCatalogTxn, "definition": keyDefinition, "standing": keyFenceState,
	})
	g.Constants("job kinds", formattest.Names{
		"slots": jobSlots, "create": jobCreate, "alter": jobAlter, "drop": jobDrop, "truncate": jobTruncate,
		"hold": jobHold,
	})
	g.Constants("job phases", formattest.Names{
		"fence": phaseFence, "adopt": phaseBackfill, "verify": phaseVerify, "install": phaseInstall, "clean": phasePurge,
	})
	g.Constants("steps of moving a placement group", formattest.Names{
		"move step": moveStep, "discard step": discardStep, "copy step": copyStep,
	})
	formattest.JSON[schemaJob](g, "schema change job")
	formattest.JSON[requestRecord](g, "schema change outcome")
	formattest.JSON[tableFenceState](g, "table version and fence")
	formattest.Use(g, func(n int) catalogDelta { return catalogDelta{Version: uint64(n)} })
	formattest.JSON[catalogTxnRecord](g, "uncommitted catalog changes")
	g.Bytes("key of a further part of uncommitted catalog changes", catalogTxnKey(0x0102, 3))

	formattest.Binary(g, "counters", formattest.Fill[counters](g), func(c counters) []byte { return c.append(nil) }, decodeCounters)
	encodeBatch := func(b *moveBatch) []byte { return b.append(nil) }
	formattest.Binary(g, "batch of moves", new(formattest.Fill[moveBatch](g)), encodeBatch, decodeBatch)
	formattest.Binary(g, "plain batch of moves", &moveBatch{move: 1, table: 2, from: 3, to: 4}, encodeBatch, decodeBatch)

	var p directoryPage
	p.entries[0] = formattest.Fill[directoryEntry](g)
	p.entries[1] = p.entries[0] // shares version, time and origin with the entry before it
	p.entries[1].newest.From, p.entries[1].newest.To = 0, p.entries[1].Partition
	p.entries[15].Location = object.Location{Partition: 1, Version: 2}
	formattest.Binary(g, "directory page", &p, func(p *directoryPage) []byte { return p.append(nil) }, func(b []byte) (*directoryPage, error) {
		p := new(directoryPage)
		return p, p.decode(b)
	})
}

// TestFormatOfTheState records what commands write to the oracle's store. Replicas must write the
// same bytes, so a change here needs a new format version even if old bytes can still be read.
func TestFormatOfTheState(t *testing.T) {
	g := formattest.Open(t, "oracle-state")
	group := newGroup(t)
	var before map[string]string
	prefixes := map[byte]bool{}
	step := func(name string, commands ...logCommand) any {
		results := group.apply(commands...)
		after := g.Content(group.space.NewIterator(nil, nil))
		g.Changes("oracle state after: "+name, before, after)
		for key := range after {
			prefixes[key[0]] = true
		}
		before = after
		group.restart() // checks that the stored state can be decoded
		return results[0]
	}
	finishJobs := func(name string) {
		for len(group.machine.st.jobs) > 0 {
			j := group.machine.st.jobs[slices.Min(slices.Collect(maps.Keys(group.machine.st.jobs)))]
			step(fmt.Sprintf("%s, phase %d", name, j.Phase), &advanceJob{Job: j.ID, From: j.Phase})
		}
	}

	step("initialise", &initialiseCluster{Partitions: fourPartitions()})
	finishJobs("initialise")
	spec := tableSpec("t", false)
	spec.Table.Columns[0].Serial = true
	table := step("create table", &createTable{Request: RequestID{1}, Spec: spec}).(schemaChangeResult).request.Table
	finishJobs("create table")
	sequence := group.machine.st.definitions[group.machine.st.tables[table].Columns[0].Sequence]
	step("allocate", &allocateSequence{sequence: sequence.OID, state: sequence.Sequence.State, count: 10, holder: 7})

	ids := []object.ID{idOf(t, table, 17)}
	origin := catalog.PlacementOrigin{User: "user", Policy: "policy", Version: "version", Reason: "reason"}
	step("assign", &assignLocations{items: []catalog.LocationAssignment{{ID: ids[0], Partition: 1, Origin: origin}}, at: 1000})
	move := step("begin a move", &beginMoves{to: 2, ids: ids, at: 2000, allOrNothing: true, pin: catalog.Pin, origin: origin}).([]beginMoveResult)[0].move
	step("finish the move", &finishBatch{move: move, outcomes: []moveOutcome{outcomeDeparted}, at: 3000})
	step("settle the move", &removeCleanedUpMoves{moves: []object.LocationVersion{move}})
	step("raise the floor", &raiseFloor{})

	step("create a policy", &changePolicy{Request: RequestID{2}, Change: catalog.PlacementPolicyChange{Policy: catalog.PlacementPolicy{Name: "p", Plugin: "p"}}})
	step("create a schema", &changeSchema{Request: RequestID{3}, Change: catalog.SchemaChange{Schema: catalog.Schema{Name: "s"}}})
	step("create a role and a setting", &changeRoles{Request: RequestID{4}, Change: catalog.RoleChange{
		Set:      []catalog.Role{{Name: "r"}},
		Settings: []catalog.SettingChange{{Setting: catalog.Setting{Name: "work_mem", Value: "1MB"}}},
	}})
	d := group.machine.st.tables[table]
	step("claim a table", &claimForCatalogTxn{Request: RequestID{5}, Claim: claimRequest{
		Txn: object.TransactionID{Node: "a", Incarnation: 1, Sequence: 2}, First: true, Tables: []catalog.TableRef{{ID: d.ID, Version: d.Version, Name: d.Name}}, OIDs: 1, Versions: 1,
	}})

	for _, prefix := range []byte{
		keyCounters, keyCluster, keyTable, keySequence, keyDirectory, keyBusy, keyBatch, keyMoveHistory, keyJob, keyRequest,
		keyPolicy, keyRole, keySettings, keyPlacementHistory, keyEntry, keySchema, keyCatalogTxn, keyDefinition, keyFenceState,
	} {
		if !prefixes[prefix] {
			t.Errorf("no step writes a key with prefix %q", prefix)
		}
	}
}
