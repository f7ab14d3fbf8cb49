package state

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/changelog"
	"github.com/ssmr/ssmr/internal/format/formattest"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

func binaryCommand[T any](g *formattest.File, name string, edits ...func(*T)) {
	formattest.Binary(g, "oracle command: "+name, any(new(formattest.Fill(g, edits...))).(Command), EncodeCommand, DecodeCommand)
}

// jsonCommand records the kind byte and the JSON of a command separately, because a command with every field filled
// in would not pass checkCommand.
func jsonCommand[T any](g *formattest.File, name string) {
	g.Bytes("kind of oracle command: "+name, any(new(T)).(Command).append(nil)[:1])
	formattest.JSON[T](g, "oracle command: "+name)
}

func TestFormatOfCommands(t *testing.T) {
	g := openFormats(t, "oracle-commands")
	g.Constants("oracle command kinds", formattest.Names{
		"initialise": kindInitialise, "assign": kindAssign, "begin moves": kindBeginMoves,
		"begin releases": kindBeginReleases, "finish": kindFinish, "settled": kindSettled, "sequence": kindSequence,
		"create table": kindCreateTable, "alter table": kindAlterTable, "drop tables": kindDropTables,
		"truncate": kindTruncate, "advance": kindAdvance, "adopt": kindBackfillDirectory, "clean": kindPurgeDirectory,
		"raise floor": kindRaiseFloor, "change policy": kindChangePolicy,
		"change partition": kindChangePartition,
		"restart sequence": kindRestartSequence, "change roles": kindChangeRoles, "change entries": kindChangeEntries,
		"change schema": kindChangeSchema, "claim draft": kindClaimForCatalogTxn, "prepare draft": kindPrepareCatalogTxn,
		"conclude draft": kindFinalizeCatalogTxn, "change definitions": kindChangeDefinitions,
		"cancel moves": kindCancelMoves, "swap backup status": kindSwapBackupStatus,
		"begin slot split": kindBeginSlotSplit, "advance slot split": kindAdvanceSlotSplit, "swap cluster": kindSwapCluster,
		"move pinned": kindMovePinned, "change placement group": kindChangePlacementGroup,
		"return sequence values": kindReturnSequenceValues, "change consumer": kindChangeConsumer, "advance capture": kindAdvanceCapture,
	})
	g.Constants("results of moving an object", formattest.Names{
		"stays": OutcomeStayed, "gone": OutcomeDeparted, "deferred": OutcomeDeferred, "follows": OutcomeNextBatch, "copying": OutcomeCopying, "switched": OutcomeSwitched,
		"cancelled": OutcomeCancelled, "locked": OutcomeLocked,
	})
	jsonCommand[InitialiseCluster](g, "initialise")
	jsonCommand[CreateTable](g, "create table")
	jsonCommand[alterTable](g, "alter table")
	jsonCommand[dropTables](g, "drop tables")
	jsonCommand[truncateTables](g, "truncate")
	jsonCommand[AdvanceJob](g, "advance")
	jsonCommand[changePolicy](g, "change policy")
	jsonCommand[changePartition](g, "change partition")
	jsonCommand[restartSequence](g, "restart sequence")
	jsonCommand[changeRoles](g, "change roles")
	jsonCommand[changeSchema](g, "change schema")
	jsonCommand[changeEntries](g, "change entries")
	jsonCommand[changeDefinitions](g, "change definitions")
	jsonCommand[claimForCatalogTxn](g, "claim")
	jsonCommand[prepareCatalogTxn](g, "prepare")
	jsonCommand[FinalizeCatalogTxn](g, "conclude")
	jsonCommand[BeginSlotSplit](g, "begin slot split")
	jsonCommand[AdvanceSlotSplit](g, "advance slot split")
	jsonCommand[SwapCluster](g, "swap cluster")
	jsonCommand[SwapBackupStatus](g, "swap backup status")
	jsonCommand[changePlacementGroup](g, "change placement group")
	jsonCommand[ChangeConsumer](g, "change consumer")
	jsonCommand[AdvanceCapture](g, "advance capture")
	g.Constants("kinds of consumers and actions on them", formattest.Names{
		"slot": changelog.Slot, "archive": changelog.Archive, "create": changelog.ActionCreate, "acquire": changelog.ActionAcquire, "renew": changelog.ActionRenew,
		"release": changelog.ActionRelease, "drop": changelog.ActionDrop, "invalidate": changelog.ActionInvalidate, "reset": changelog.ActionReset,
	})
	g.Constants("key prefix of the sequence history", formattest.Names{"sequence history": keySequenceHistory})
	g.Constants("key prefix of pinned placement groups", formattest.Names{"pinned group": keyPinnedGroup})
	formattest.JSON[changelog.SequenceVersion](g, "sequence version")
	g.Constants("phases of the change log", formattest.Names{"off": CaptureOff, "starting": CaptureStarting, "on": CaptureOn, "stopping": CaptureStopping})

	binaryCommand[AssignLocations](g, "assign")
	binaryCommand(g, "begin moves", func(c *BeginMoves) { c.Reasons[1] = c.Origin.User }) // a repeated string is encoded as an index
	binaryCommand[CancelMoves](g, "cancel moves")
	binaryCommand[MovePinned](g, "move pinned")
	binaryCommand[BeginReleases](g, "begin releases")
	binaryCommand[FinishBatch](g, "finish")
	binaryCommand[RemoveCleanedUpMoves](g, "settled")
	binaryCommand[AllocateSequence](g, "allocate")
	binaryCommand[BackfillDirectory](g, "adopt")
	binaryCommand[PurgeDirectory](g, "clean")
	binaryCommand[RaiseFloor](g, "raise floor")
	binaryCommand[ReturnSequenceValues](g, "return sequence values")
}

func TestFormatOfRecords(t *testing.T) {
	g := openFormats(t, "oracle-records")
	g.Constants("key prefixes of the oracle", formattest.Names{
		"counters": keyCounters, "cluster": keyCluster, "table": keyTable, "sequence": keySequence,
		"directory": keyDirectory, "busy": keyBusy, "batch": keyBatch, "history": keyMoveHistory, "job": keyJob,
		"request": keyRequest, "policy": keyPolicy, "role": keyRole, "settings": keySettings, "past": keyPlacementHistory,
		"entry": keyEntry, "schema": keySchema, "draft": keyCatalogTxn, "definition": keyDefinition, "standing": keyFenceState,
		"backup status": keyBackupStatus, "cluster record": keyClusterRecord,
	})
	g.Constants("job kinds", formattest.Names{
		"slots": JobSlots, "create": JobCreate, "alter": JobAlter, "drop": JobDrop, "truncate": JobTruncate,
		"hold": JobHold, "spread slots": JobSpreadSlots, "placement group": JobPlacementGroup,
	})
	g.Constants("job phases", formattest.Names{
		"fence": PhaseFence, "adopt": PhaseBackfill, "verify": PhaseVerify, "install": PhaseInstall, "clean": PhasePurge,
	})
	g.Constants("steps of moving a placement group", formattest.Names{
		"move step": MoveStep, "discard step": DiscardStep, "copy step": CopyStep,
	})
	formattest.JSON[SchemaJob](g, "schema change job")
	formattest.JSON[RequestRecord](g, "schema change outcome")
	formattest.JSON[tableFenceState](g, "table version and fence")
	formattest.Use(g, func(n int) CatalogDelta { return CatalogDelta{Version: uint64(n)} })
	formattest.JSON[catalogTxnRecord](g, "uncommitted catalog changes")
	g.Bytes("key of a further part of uncommitted catalog changes", catalogTxnKey(0x0102, 3))

	formattest.Binary(g, "counters", formattest.Fill[counters](g), func(c counters) []byte { return c.append(nil) }, decodeCounters)
	encodeBatch := func(b *MoveBatch) []byte { return b.append(nil) }
	formattest.Binary(g, "batch of moves", new(formattest.Fill[MoveBatch](g)), encodeBatch, decodeBatch)
	formattest.Binary(g, "plain batch of moves", &MoveBatch{Move: 1, Table: 2, From: 3, To: 4}, encodeBatch, decodeBatch)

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
	step := func(name string, commands ...Command) any {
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
			step(fmt.Sprintf("%s, phase %d", name, j.Phase), &AdvanceJob{Job: j.ID, From: j.Phase})
		}
	}

	step("initialise", &InitialiseCluster{Partitions: fourPartitions()})
	finishJobs("initialise")
	spec := tableSpec("t", false)
	spec.Table.Columns[0].Serial = true
	table := step("create table", &CreateTable{Request: RequestID{1}, Spec: spec}).(SchemaChangeResult).Request.Table
	finishJobs("create table")
	sequence := group.machine.st.Definitions.Get(group.machine.st.Tables.Get(table).Columns[0].Sequence)
	step("allocate", &AllocateSequence{Sequence: sequence.OID, State: sequence.Sequence.State, Count: 10, Holder: 7})

	ids := []object.ID{idOf(t, table, 17)}
	origin := catalog.PlacementOrigin{User: "user", Policy: "policy", Version: "version", Reason: "reason"}
	step("assign", &AssignLocations{Items: []catalog.LocationAssignment{{ID: ids[0], Partition: 1, Origin: origin}}, At: 1000})
	move := step("begin a move", &BeginMoves{To: 2, IDs: ids, At: 2000, Pin: catalog.Pin, Origin: origin}).([]BeginMoveResult)[0].Move
	step("finish the move", &FinishBatch{Move: move, Outcomes: []MoveOutcome{OutcomeDeparted}, at: 3000})
	step("settle the move", &RemoveCleanedUpMoves{Moves: []object.LocationVersion{move}})
	step("raise the floor", &RaiseFloor{})

	step("create a policy", &changePolicy{Request: RequestID{2}, Change: catalog.PlacementPolicyChange{Policy: catalog.PlacementPolicy{Name: "p", Plugin: "p"}}})
	step("create a schema", &changeSchema{Request: RequestID{3}, Change: catalog.SchemaChange{Schema: catalog.Schema{Name: "s"}}})
	step("create a role and a setting", &changeRoles{Request: RequestID{4}, Change: catalog.RoleChange{
		Set:      []catalog.Role{{Name: "r"}},
		Settings: []catalog.SettingChange{{Setting: catalog.Setting{Name: "work_mem", Value: "1MB"}}},
	}})
	d := group.machine.st.Tables.Get(table)
	step("claim a table", &claimForCatalogTxn{Request: RequestID{5}, Claim: ClaimRequest{
		Txn: object.TransactionID{Node: "a", Incarnation: 1, Sequence: 2}, First: true, Tables: []catalog.TableRef{{ID: d.ID, Version: d.Version, Name: d.Name}}, OIDs: 1, Versions: 1,
	}})
	step("swap the backup status", &SwapBackupStatus{Next: BackupStatus{Version: 1, Runner: "a"}})
	group.clock.Raise(800)
	step("create a consumer", &ChangeConsumer{changelog.Request{Action: changelog.ActionCreate, Consumer: changelog.Consumer{Kind: changelog.Slot, Name: "s", Holder: changelog.Holder{Token: 1}}}})
	step("record a catalog change", &changePolicy{Request: RequestID{6}, Change: catalog.PlacementPolicyChange{Policy: catalog.PlacementPolicy{Name: "q", Plugin: "q"}}})

	for _, prefix := range []byte{
		keyCounters, keyCluster, keyTable, keySequence, keyDirectory, keyBusy, keyBatch, keyMoveHistory, keyJob, keyRequest,
		keyPolicy, keyRole, keySettings, keyPlacementHistory, keyEntry, keySchema, keyCatalogTxn, keyDefinition, keyFenceState, keyBackupStatus, keyClusterRecord,
		keyCapture, keyConsumer, keyForwardDelta, keyBackwardDelta,
	} {
		if !prefixes[prefix] {
			t.Errorf("no step writes a key with prefix %q", prefix)
		}
	}
}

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
