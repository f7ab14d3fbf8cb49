package catalog

import (
	"fmt"
	"testing"

	"github.com/ssmr/ssmr/internal/format/formattest"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

func TestFormats(t *testing.T) {
	g := formattest.Open(t, "catalog")
	formattest.JSON[Definition](g, "definition")
	formattest.Use(g, func(n int) Definition { return Definition{OID: object.OID(n)} })
	formattest.JSON[Table](g, "table descriptor")
	formattest.JSON[Entry](g, "catalog entry")
	formattest.JSON[Role](g, "role")
	formattest.JSON[Schema](g, "schema")
	formattest.JSON[Setting](g, "setting")
	formattest.JSON[PlacementPolicy](g, "placement policy")
	formattest.JSON[Partition](g, "partition")
	formattest.JSON[Move](g, "move")

	g.Constants("object classes", formattest.Names{
		"table class": TableClass, "schema class": SchemaClass, "policy class": PlacementPolicyClass,
		"database class": DatabaseClass, "role class": RoleClass, "sequence class": SequenceClass,
		"type class": TypeClass, "extension class": ExtensionClass,
	})
	g.Constants("publications", formattest.Names{"class": PublicationClass, "name space": PublicationNames})
	g.Constants("statistics objects", formattest.Names{"class": StatisticsClass, "name space": StatisticsNames})
	g.Constants("replica identities", formattest.Names{"full": FullIdentity, "nothing": NoIdentity, "index": IndexIdentity, "key index": KeyIndexIdentity})
	g.Constants("parts with comments", formattest.Names{
		"whole part": ObjectComment, "column part": ColumnComment, "constraint part": ConstraintComment, "index part": IndexComment,
		"policy part": RowSecurityPolicyComment, "trigger part": TriggerComment, "row type part": RowTypeComment,
	})
	g.Constants("name spaces", formattest.Names{
		"relations": RelationNames, "types": TypeNames, "extension names": ExtensionNames, "database names": DatabaseNames,
	})
	g.Constants("collations", formattest.Names{"class": CollationClass, "names": CollationNames})
	g.Constants("classes of routines", formattest.Names{"routine class": RoutineClass, "operator class": OperatorClass})
	g.Constants("name spaces of routines", formattest.Names{"routine names": RoutineNames, "operator names": OperatorNames})
	g.Constants("pin modes", formattest.Names{"keep pins": KeepPins, "pin": Pin, "unpin": Unpin})
	g.Constants("move results", formattest.Names{
		"unknown": MoveUnknown, "d": Moved, "already there": AlreadyThere, "not found": NotFound, "pinned": Pinned,
		"barred": Barred, "deferred": Deferred, "cancelled": MoveCancelled, "locked": Locked, "goes on": MoveInProgress,
	})
	g.Constants("move states", formattest.Names{
		"pending": MovePending, "running": MoveRunning, "done": MoveDone, "failed": MoveFailed, "copying": MoveCopying,
		"discarding": MoveDiscarding,
	})
	g.Constants("referential actions", formattest.Names{
		"no action": NoAction, "restrict": Restrict, "cascade": Cascade, "set null": SetNull, "set default": SetDefault,
	})
	g.Constants("row security commands", formattest.Names{
		"every command": EveryCommand, "select rows": SelectRows, "insert rows": InsertRows, "update rows": UpdateRows,
		"delete rows": DeleteRows,
	})
	g.Constants("trigger events", formattest.Names{
		"insert event": InsertEvent, "delete event": DeleteEvent, "update event": UpdateEvent, "truncate event": TruncateEvent,
	})
	g.Constants("check options", formattest.Names{
		"no check": NoCheck, "local check": LocalCheck, "cascaded check": CascadedCheck,
	})
	g.Constants("system columns", formattest.Names{
		"partition column": PartitionColumn, "location column": LocationColumn, "revision column": RevisionColumn,
		"system columns": systemColumns,
	})
	g.Constants("index scopes", formattest.Names{"global": GlobalScope})
	g.Constants("object ids of the catalog", formattest.Names{"first": FirstOID, "public schema": PublicSchema})

	// These are not stored, but stored descriptors refer to them by number.
	var builtin []string
	for _, r := range PredefinedRoles() {
		builtin = append(builtin, fmt.Sprintf("role %d %s", r.ID, r.Name))
	}
	for _, s := range SystemSchemas() {
		builtin = append(builtin, fmt.Sprintf("schema %d %s", s.ID, s.Name))
	}
	g.Lines("built-in roles and schemas", builtin...)
}

// The slot of a row decides which partition stores it.
func TestFormatOfSlots(t *testing.T) {
	g := formattest.Open(t, "slots")
	key, _ := datum.AppendKey(nil, datum.NewInt(1000), datum.Int8)
	key, _ = datum.AppendKey(key, datum.NewText("two"), datum.Text)
	id := object.NewID(0x01020304, key)
	g.Bytes("object id", []byte(id))
	table := Table{ID: id.Table(), Columns: []Column{{Type: datum.Int8}, {Type: datum.Text}}, PrimaryKey: []int{0, 1}}
	var lines []string
	for _, table.Placement.Columns = range [][]int{nil, {0}, {1}, {1, 0}} {
		lines = append(lines, fmt.Sprintf("by key columns %v: %d of %d", table.Placement.Columns, table.Slot(id), object.NumHashSlots))
	}
	g.Lines("hash slots", lines...)
	table.Placement.Group = PlacementGroup{ID: 0x05060708, Name: "group", Columns: 1}
	g.Bytes("id of a placement group", []byte(table.DirectoryID(id)))
}
