package command

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// InstallTable installs a table descriptor in the partition, unless the partition already has a newer one. After a
// Fenced descriptor is installed, the partition rejects commands that use earlier versions.
type InstallTable struct {
	Table *catalog.Table
	// BuildsIfEmpty makes a partition that has no rows of the table mark its local indexes as built, which saves a
	// BuildIndex for each.
	BuildsIfEmpty bool
}

// NewInstallTable returns the command that installs t in a partition.
func NewInstallTable(t *catalog.Table) *InstallTable {
	return &InstallTable{Table: t, BuildsIfEmpty: true}
}

// DropTable deletes a table's objects. The partition rejects later commands for that table ID.
type DropTable struct {
	Table object.TableID
}

// TableBatch executes InstallTable and DropTable commands in order. It stops before the first one that would wait for a lock,
// fail or be rejected, and Result.Affected is the number of those that it has executed. The sender must send the others
// individually. It needs format.LargeCatalogs.
//
// A batch never enters the lock queue. It would block all of its tables there, and could deadlock with transactions that use
// different ones.
type TableBatch struct {
	Commands []Body
}

// BuildIndex performs one step of building a local index, limited to the work allowed for one log entry. From the
// first step on, writes maintain the index. Result.Rest holds the key ranges that remain to be scanned, and the
// sender repeats the command until it is empty. The command does nothing if the index is already built or does not
// exist.
//
// For a large table, the leader does not log the command. It builds the index with LoadIndex, and answers with the
// progress so far.
type BuildIndex struct {
	Table object.TableID `json:"table"`
	Index object.OID     `json:"index"`
}

// CountGroups performs one step of storing the sizes of a partition's placement groups. Writes keep the sizes exact for all
// rows that the steps have passed. The sender repeats the command until Result.Rest is empty. It needs format.GroupUsage.
type CountGroups struct{}

// BuildPause is the pause between two steps of an index build while there is foreground work, as a multiple of the last
// step's duration. A step costs about twice its duration, because it causes as much work again in the storage engine's
// background tasks. With this pause, other commands still keep more than half of their throughput.
const BuildPause = 3

func (*InstallTable) body() {}
func (*DropTable) body()    {}
func (*TableBatch) body()   {}
func (*BuildIndex) body()   {}
func (*LoadIndex) body()    {}
func (*CountGroups) body()  {}
