package publication

import (
	"reflect"
	"testing"

	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

const start = "START_REPLICATION SLOT s LOGICAL 0/0 "

var validCommands = map[string]Command{
	" identify_system;": {Name: IdentifySystem},
	`CREATE_REPLICATION_SLOT "a" LOGICAL "pgoutput" ( SNAPSHOT 'use', TWO_PHASE false)`: {Name: CreateSlot, Slot: "a", Plugin: Plugin, Snapshot: UseSnapshot},
	"CREATE_REPLICATION_SLOT A TEMPORARY LOGICAL pgoutput ":                             {Name: CreateSlot, Slot: "a", Plugin: Plugin, Temporary: true, Snapshot: ExportSnapshot},
	"CREATE_REPLICATION_SLOT a LOGICAL pgoutput NOEXPORT_SNAPSHOT":                      {Name: CreateSlot, Slot: "a", Plugin: Plugin, Snapshot: NoSnapshot},
	"DROP_REPLICATION_SLOT a WAIT":                                                      {Name: DropSlot, Slot: "a", Wait: true},
	`START_REPLICATION SLOT "s" LOGICAL 1/a ("proto_version" '3', publication_names 'A, "B,""''"', binary)`: {
		Name: StartReplication, Slot: "s", Start: 1<<32 | 10, Publications: []string{"a", `B,"'`}, Binary: true,
	},
}

var invalidCommands = map[string]string{
	"IDENTIFY_SYSTEM now":                pgerror.SyntaxError,
	"BASE_BACKUP":                        pgerror.FeatureNotSupported,
	"CREATE_REPLICATION_SLOT a PHYSICAL": pgerror.FeatureNotSupported,
	"CREATE_REPLICATION_SLOT a LOGICAL pgoutput TWO_PHASE":        pgerror.FeatureNotSupported,
	"CREATE_REPLICATION_SLOT a LOGICAL pgoutput (SNAPSHOT 'x')":   pgerror.InvalidParameterValue,
	`DROP_REPLICATION_SLOT "a`:                                    pgerror.SyntaxError,
	"START_REPLICATION 0/0":                                       pgerror.FeatureNotSupported,
	start + "(proto_version '4', publication_names 'p')":          pgerror.FeatureNotSupported,
	start + "(proto_version '1')":                                 pgerror.InvalidParameterValue,
	start + "(proto_version '1', publication_names 'p,')":         pgerror.InvalidName,
	start + "(proto_version '1', proto_version '1')":              pgerror.SyntaxError,
	start + "(proto_version '1', publication_names 'p', unknown)": pgerror.InvalidParameterValue,
}

func TestParse(t *testing.T) {
	for query, want := range validCommands {
		if got, err := Parse(query); !IsCommand(query) || err != nil || !reflect.DeepEqual(*got, want) {
			t.Errorf("%s: got %+v, %v; want %+v", query, got, err, want)
		}
	}
	for query, code := range invalidCommands {
		if _, err := Parse(query); pgerror.As(err) == nil || pgerror.As(err).Code != code {
			t.Errorf("%s: got %v, want %s", query, err, code)
		}
	}
}

func FuzzParse(f *testing.F) {
	for query := range validCommands {
		f.Add(query)
	}
	f.Fuzz(func(t *testing.T, query string) {
		if _, err := Parse(query); err != nil && pgerror.As(err) == nil {
			t.Errorf("%q: the error %v has no SQLSTATE", query, err)
		}
	})
}

// Only a position after a transaction's commit covers it, even if the client adds one to each position.
func TestCovers(t *testing.T) {
	const at = 100 * hlc.Tick
	for lsn, want := range map[LSN]hlc.Timestamp{
		0: 0, LSN(at) + 1: at - hlc.Tick, LSN(at) + commitOffset: at - hlc.Tick, LSN(at) + commitOffset + 1: at, End(at) + 1: at, 1<<64 - 1: hlc.Max,
	} {
		if got := lsn.covers(); got != want {
			t.Errorf("%s covers %d, want %d", lsn, got, want)
		}
	}
}
