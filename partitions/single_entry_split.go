package partitions

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/planted"
)

// errSeparated reports that a split has put the participants of a single-entry commit into different Raft groups. This
// attempt had no effect. Between nodes, it is an empty response to methodSingleEntry.
var errSeparated = errors.New("the participants are not in one Raft group")

// separated reports whether this node's catalog has the participants in different Raft groups. They may then have no
// node in common that could answer with errSeparated.
func (j *singleEntryCall) separated() bool {
	first, _ := j.c.cfg.RaftGroup(j.calls[0].p)
	return j.assign != nil && first != object.OracleRaftGroup || slices.ContainsFunc(j.calls[1:], func(k commandCall) bool {
		g, _ := j.c.cfg.RaftGroup(k.p)
		return g != first
	})
}

// resolveSeparated returns the outcomes of a call whose participants a split has separated. If the call had no effect,
// they are rejections, and the caller may fall back to two-phase commit.
//
// An attempt whose reply was lost (outcomeUnknown) may have been executed before the split. Every participant has then
// recorded its outcome, and the record has moved with the partition. A probe with the original command ID fetches the
// record, or makes sure that the attempt is never executed.
func (j *singleEntryCall) resolveSeparated(ctx context.Context, outcomeUnknown bool) ([]any, error) {
	if !outcomeUnknown || planted.Is(planted.SplitRetry) {
		return singleEntryRejection(j.assign, j.commands(), 0, command.Cancelled), nil
	}
	var outcomes []any
	if j.assign != nil {
		outcomes = append(outcomes, new(command.AssignResult)) // the version is unknown
	}
	for _, probe := range toOutcomeProbes(j.commands()) {
		k := commandCall{p: probe.partition, body: probe.body, request: binary.AppendUvarint([]byte{0}, uint64(probe.partition))}
		k.commandOffset, k.request = len(k.request), append(k.request, probe.encoded...)
		outcome, err := j.c.sendToLeader(ctx, &leaderRouter{c: j.c, p: k.p, l: j.c.session(k.p), outcomeUnknown: true}, &k)
		if err != nil {
			return nil, err
		}
		outcomes = append(outcomes, outcome)
	}
	return outcomes, nil
}
