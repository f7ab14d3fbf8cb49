package server

import (
	"fmt"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format/formattest"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/workload"
	"github.com/ssmr/ssmr/planner/execute/tablelocks"
	"github.com/ssmr/ssmr/planner/execute/traffic"
	"github.com/ssmr/ssmr/planner/execute/txn/snapshots"
	"github.com/ssmr/ssmr/planner/sysviews/counters"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
	"github.com/ssmr/ssmr/planner/sysviews/status"
	"github.com/ssmr/ssmr/server/cluster/clusterview"
	"github.com/ssmr/ssmr/server/cluster/formation"
	"github.com/ssmr/ssmr/server/durability/checksums"
	"github.com/ssmr/ssmr/server/durability/datadir"
	"github.com/ssmr/ssmr/server/durability/diskspace"
	"github.com/ssmr/ssmr/server/durability/history"
	"github.com/ssmr/ssmr/server/node/rpc"
	"github.com/ssmr/ssmr/server/node/sessions"
	"github.com/ssmr/ssmr/server/observe/monitor"
	"github.com/ssmr/ssmr/server/placement/allocator"
)

func TestFormats(t *testing.T) {
	g := formattest.Open(t, "server")
	g.Constants("server methods", formattest.Names{
		"meet": rpc.MethodIntroduce, "group traffic": rpc.MethodGroupTraffic, "members": rpc.MethodMembers, "replace": rpc.MethodReplace,
		"alive": rpc.MethodAlive, "policies": rpc.MethodPolicies, "counters": rpc.MethodCounters, "checksums": rpc.MethodChecksums,
		"replica problems": rpc.MethodProblems, "leadership": rpc.MethodLeadership, "activity": rpc.MethodActivity, "signal": rpc.MethodSignal, "claim tables": rpc.MethodClaimTables,
		"table locks": rpc.MethodTableLocks, "witness": rpc.MethodHistory, "workload": rpc.MethodWorkload, "join": rpc.MethodJoin,
	})
	g.Constants("allocator methods", formattest.Names{"led groups": rpc.MethodLedGroups, "steps": rpc.MethodAllocatorSteps})
	g.Constants("clock methods", formattest.Names{"wall clock": rpc.MethodWallClock})
	g.Constants("cursor methods", formattest.Names{"age of key changes": rpc.MethodKeyChangeAge})
	g.Constants("usage methods", formattest.Names{"usage": rpc.MethodUsage})
	g.Constants("disk methods", formattest.Names{"free space": rpc.MethodFreeSpace})
	g.Constants("disk notices", formattest.Names{"method": rpc.MethodDiskLevel, "enough": diskspace.Enough, "low": diskspace.Low, "full": diskspace.Full, "exhausted": diskspace.Exhausted})
	formattest.JSON[diskspace.Notice](g, "level of a disk")
	formattest.JSON[[]int64](g, "free space of a node")
	g.Constants("statistics methods", formattest.Names{"statistics": rpc.MethodStatistics})
	g.Constants("table statistics methods", formattest.Names{"exchange": rpc.MethodTableStatistics})
	formattest.JSON[counters.Request](g, "request for cumulative statistics")
	formattest.JSON[[]counters.Report](g, "cumulative statistics of a node")
	g.Constants("sampling methods", formattest.Names{"size": rpc.MethodSampleSize, "page": rpc.MethodSamplePage, "reset": rpc.MethodResetSamples})
	g.Constants("lease methods", formattest.Names{"table locks": rpc.MethodLockLease})
	g.Constants("snapshot methods", formattest.Names{"lend": rpc.MethodLendSnapshot})
	g.Constants("rebalancer methods", formattest.Names{"status": rpc.MethodRebalancing})
	g.Constants("files of the data directory", formattest.Names{
		"identity": datadir.IdentityFile, "copy of the identity": datadir.IdentityCopyFile, "lock": datadir.LockFile, "attempts": datadir.AttemptsFile,
		"state": datadir.StateDir, "log": datadir.LogDir, "statistics": datadir.StatisticsDir, "recovery": datadir.RecoveryDir,
	})
	g.Constants("records of the log store", formattest.Names{"starts": history.StartsRecord, "positions": history.PositionsRecord})
	g.Constants("records of the state store", formattest.Names{"catalog": clusterview.CatalogRecord})
	g.Constants("saved catalog of version 14", formattest.Names{
		"log": clusterview.CatalogLogRecord, "record 2 of series 1": (&clusterview.CatalogLog{Series: 1}).RecordName(2),
	})
	formattest.JSON[clusterview.CatalogLog](g, "log of the saved catalog")
	formattest.JSON[datadir.Identity](g, "ssmr.json")
	sum, err := formattest.Fill(g, func(id *datadir.Identity) { // a file without the fields of version 12 keeps its checksum
		c := &id.Record
		id.ResetChangeLog = false
		c.SlotRequest, c.Weights, c.DatabasePins, c.RaftGroups[0].LeaderPinned = nil, catalog.Weights{}, nil, false
		c.Settings.RaftGroups, c.Settings.SplitSize, c.Settings.SplitLoad, c.Settings.NoAutoSpread = 0, 0, 0, false
		c.GroupPins, c.Dedicated, c.Settings.NoAutoBalance, c.OldEntries = nil, nil, false, false
	}).ComputeChecksum()
	g.Lines("checksum of ssmr.json", fmt.Sprint(sum, err))
	formattest.JSON[[]history.Position](g, "earlier starts")
	formattest.JSON[map[object.NodeID]history.Position](g, "positions of the nodes")
	formattest.JSON[history.Message](g, "witness message")
	formattest.JSON[formation.Introduction](g, "introduction")
	formattest.JSON[[]formation.RaftGroupMembers](g, "members of Raft groups")
	formattest.JSON[formation.JoinRequest](g, "join request")
	formattest.JSON[formation.JoinReply](g, "join reply")
	formattest.JSON[formation.ReplaceRequest](g, "replace request")
	formattest.JSON[formation.ReplacementStatus](g, "replace reply")
	formattest.JSON[[]checksums.Replica](g, "replica checksums")
	formattest.JSON[[]checksums.Problem](g, "replica problems")
	formattest.JSON[allocator.Report](g, "report to the allocator")
	formattest.JSON[[]monitor.ReplicaUsage](g, "usage of replicas")
	g.Constants("methods for the capacity of nodes", formattest.Names{"CPU use": rpc.MethodCPUUse, "busiest groups": rpc.MethodBusiestGroups})
	formattest.JSON[[]monitor.CPUUse](g, "CPU use of a node")
	formattest.JSON[[]allocator.Step](g, "steps of the allocator")
	formattest.JSON[sessions.Signal](g, "signal to a session")
	formattest.JSON[[]pgcatalog.Activity](g, "session activity")
	formattest.JSON[[]monitor.Workload](g, "workload of a node")
	formattest.JSON[monitor.Leadership](g, "leadership of a node")
	formattest.JSON[[]status.Counter](g, "counters of a node")
	formattest.JSON[[]status.PlacementPolicy](g, "placement policies of a node")
	formattest.JSON[[]status.Rebalancing](g, "rounds of rebalancing")
	formattest.JSON[[]status.Lock](g, "table locks of a node")
	formattest.JSON[tablelocks.Claim](g, "table lock request")
	formattest.JSON[[]traffic.Group](g, "traffic of placement groups")
	g.Constants("methods for the work of placement groups", formattest.Names{"group work": rpc.MethodGroupWork})
	g.Bytes("work of placement groups", traffic.Report(nil).Append("group", status.Work{RowsRead: 1, RowsWritten: 2, Time: 300, Delay: 4}))
	g.Constants("methods for the limits of placement groups", formattest.Names{"limited work": rpc.MethodLimitedWork})
	formattest.JSON[workload.Filter](g, "request for the size of the samples")
	formattest.JSON[workload.Size](g, "size of the samples")
	formattest.JSON[workload.PageRequest](g, "request for a page of samples")
	formattest.JSON[workload.Page](g, "page of samples")
	formattest.JSON[snapshots.Handle](g, "shared snapshot")
	g.Lines("encoded sample", fmt.Sprintf("%x", workload.AppendSample(nil, &workload.Sample{
		At: time.UnixMicro(1), Weight: 2, Truncated: true, Partitions: []object.PartitionID{3, 4},
		Accesses: []workload.Access{{
			Table: 5, Storage: 6, Version: 7, Kind: workload.Update, Index: 8, ForeignKey: 9, ID: []byte("id"), Search: true,
			Keys: []workload.ColumnValue{{Column: 10, Value: []byte("value")}}, Joined: []object.OID{11}, Partition: 4,
		}},
	}, []int{12})))
}
