package server

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/format/formattest"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/workload"
	"github.com/ssmr/ssmr/planner/execute/tablelocks"
	"github.com/ssmr/ssmr/planner/execute/traffic"
	"github.com/ssmr/ssmr/planner/pgcatalog"
	"github.com/ssmr/ssmr/planner/status"
	"github.com/ssmr/ssmr/server/allocator"
)

func TestFormats(t *testing.T) {
	g := formattest.Open(t, "server")
	g.Constants("server methods", formattest.Names{
		"meet": methodIntroduce, "group traffic": methodGroupTraffic, "members": methodMembers, "replace": methodReplace,
		"alive": methodAlive, "policies": methodPolicies, "counters": methodCounters, "checksums": methodChecksums,
		"replica problems": methodProblems, "leadership": methodLeadership, "activity": methodActivity, "signal": methodSignal, "claim tables": methodClaimTables,
		"table locks": methodTableLocks, "witness": methodWitness, "workload": methodWorkload, "join": methodJoin,
	})
	g.Constants("allocator methods", formattest.Names{"led groups": methodLedGroups, "steps": methodAllocatorSteps})
	g.Constants("sampling methods", formattest.Names{"size": methodSampleSize, "page": methodSamplePage, "reset": methodResetSamples})
	g.Constants("rebalancer methods", formattest.Names{"status": methodRebalancing})
	g.Constants("files of the data directory", formattest.Names{
		"identity": identityFile, "copy of the identity": identityCopyFile, "lock": lockFile, "attempts": attemptsFile,
		"state": stateDir, "log": logDir, "statistics": statisticsDir, "recovery": recoveryDir,
	})
	g.Constants("records of the log store", formattest.Names{"starts": startsRecord, "positions": positionsRecord})
	g.Constants("records of the state store", formattest.Names{"catalog": catalogRecord})
	formattest.JSON[nodeIdentity](g, "ssmr.json")
	sum, err := formattest.Fill[nodeIdentity](g).computeChecksum()
	g.Lines("checksum of ssmr.json", fmt.Sprint(sum, err))
	formattest.JSON[[]historyPosition](g, "earlier starts")
	formattest.JSON[map[object.NodeID]historyPosition](g, "positions of the nodes")
	formattest.JSON[witnessMessage](g, "witness message")
	formattest.JSON[nodeIntroduction](g, "introduction")
	formattest.JSON[[]raftGroupMembers](g, "members of Raft groups")
	formattest.JSON[joinRequest](g, "join request")
	formattest.JSON[joinReply](g, "join reply")
	formattest.JSON[replaceRequest](g, "replace request")
	formattest.JSON[ReplacementStatus](g, "replace reply")
	formattest.JSON[[]replicaChecksum](g, "replica checksums")
	formattest.JSON[[]replicaProblem](g, "replica problems")
	formattest.JSON[allocator.Report](g, "report to the allocator")
	formattest.JSON[[]allocator.Step](g, "steps of the allocator")
	formattest.JSON[sessionSignal](g, "signal to a session")
	formattest.JSON[[]pgcatalog.Activity](g, "session activity")
	formattest.JSON[[]nodeWorkload](g, "workload of a node")
	formattest.JSON[leadership](g, "leadership of a node")
	formattest.JSON[[]status.Counter](g, "counters of a node")
	formattest.JSON[[]status.PlacementPolicy](g, "placement policies of a node")
	formattest.JSON[[]status.Rebalancing](g, "rounds of rebalancing")
	formattest.JSON[[]status.Lock](g, "table locks of a node")
	formattest.JSON[tablelocks.Claim](g, "table lock request")
	formattest.JSON[[]traffic.Group](g, "traffic of placement groups")
	formattest.JSON[workload.Filter](g, "request for the size of the samples")
	formattest.JSON[workload.Size](g, "size of the samples")
	formattest.JSON[workload.PageRequest](g, "request for a page of samples")
	formattest.JSON[workload.Page](g, "page of samples")
	g.Lines("encoded sample", fmt.Sprintf("%x", workload.AppendSample(nil, &workload.Sample{
		At: time.UnixMicro(1), Weight: 2, Truncated: true, Partitions: []object.PartitionID{3, 4},
		Accesses: []workload.Access{{
			Table: 5, Storage: 6, Version: 7, Kind: workload.Update, Index: 8, ForeignKey: 9, ID: []byte("id"), Search: true,
			Keys: []workload.ColumnValue{{Column: 10, Value: []byte("value")}}, Joined: []object.OID{11}, Partition: 4,
		}},
	}, []int{12})))
}

func TestIntroductionFromAnotherVersion(t *testing.T) {
	for _, version := range []int{1, format.Version + 1} {
		_, err := decodeIntroduction("n2", fmt.Appendf(nil, `{"unknown": true, "version": %d}`, version))
		var mismatch *format.VersionError
		if !errors.As(err, &mismatch) || mismatch.Version != version || mismatch.Subject != `node "n2"` {
			t.Errorf("version %d: got %v", version, err)
		}
	}
	_, err := decodeIntroduction("n2", fmt.Appendf(nil, `{"unknown": true, "version": %d}`, format.Version))
	if err == nil || !strings.Contains(err.Error(), `unknown field "unknown"`) {
		t.Errorf("an unknown field gave %v", err)
	}
}
