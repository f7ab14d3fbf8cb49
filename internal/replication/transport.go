package replication

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/lib/fanout"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/transport"
)

const (
	// maxAppendBytes limits the size of an AppendEntries message. The first entry is always included.
	maxAppendBytes = 4 << 20
	// appendTimeoutFactor times the heartbeat timeout is the timeout of a message with entries. The longer timeout
	// allows for a follower with a slow disk.
	appendTimeoutFactor = 5
	// initialAppendBackoff is the first delay before a message to an unreachable node is retried. The delay doubles
	// up to half a heartbeat timeout.
	initialAppendBackoff = 10 * time.Millisecond
	// installTimeout limits the total duration of a state transfer. The stream's own deadlines detect a transfer
	// that stalls.
	installTimeout = 24 * time.Hour
	// retentionAfterInstall is how long the log entries that follow a transferred state are retained after the
	// transfer.
	retentionAfterInstall = 30 * time.Second
)

// raftTransport implements raft.Transport for one Raft group. All Raft groups share the Network's connections. The
// raftTransport also maintains the leaderLease and enforces the votePromises.
type raftTransport struct {
	group          object.RaftGroupID
	self           MemberID
	network        Network
	clock          Clock
	timing         Timing
	lease          *leaderLease
	gate           *visibilityGate
	promises       *votePromises
	pace           *followerPacer
	notices        *commitNotices
	rounds         *idleRounds
	heartbeats     *heartbeatTrigger
	log            *logStore
	snapshots      *snapshotStore
	logger         *slog.Logger
	staleness      *stalenessTracker
	waitForBacklog func(context.Context) error // blocks while too many entries are unapplied
	admit          func(object.NodeID) error   // Config.Admit
	// checkHistory must return nil before a leader sends entries, heartbeats or snapshots to a member.
	checkHistory func(member MemberID, term uint64) error
	discardLog   func(ctx context.Context, through uint64) error // RaftGroup.DiscardLog

	incoming  chan raft.RPC
	ctx       context.Context // canceled when the replica stops
	heartbeat atomic.Pointer[func(raft.RPC)]
	raft      atomic.Pointer[raft.Raft] // nil until Raft has started

	lastTransfer atomic.Pointer[Role] // the last leader that asked this replica to take over, and its term
}

var (
	_ raft.Transport   = (*raftTransport)(nil)
	_ raft.WithPreVote = (*raftTransport)(nil)
)

// Consumer returns the channel from which Raft receives incoming messages.
func (t *raftTransport) Consumer() <-chan raft.RPC { return t.incoming }

// LocalAddr returns this member's ID. The Network resolves the actual addresses.
func (t *raftTransport) LocalAddr() raft.ServerAddress { return raft.ServerAddress(t.self) }

// EncodePeer encodes a member's address.
func (t *raftTransport) EncodePeer(_ raft.ServerID, addr raft.ServerAddress) []byte {
	return []byte(addr)
}

// DecodePeer decodes a member's address.
func (t *raftTransport) DecodePeer(b []byte) raft.ServerAddress { return raft.ServerAddress(b) }

// SetHeartbeatHandler registers Raft's fast path for heartbeats.
func (t *raftTransport) SetHeartbeatHandler(h func(raft.RPC)) { t.heartbeat.Store(&h) }

// AppendEntriesPipeline is not supported. Only one entry is in flight at a time, and it batches all queued
// commands, so there is nothing to pipeline.
func (t *raftTransport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

func (t *raftTransport) call(to raft.ServerID, method uint16, timeout time.Duration, req []byte) ([]byte, error) {
	return t.callInRound(nil, to, method, timeout, req)
}

func (t *raftTransport) callInRound(round *fanout.Member, to raft.ServerID, method uint16, timeout time.Duration, req []byte) ([]byte, error) {
	if err := t.admit(MemberID(to).Node()); err != nil {
		return nil, fmt.Errorf("%w: %w", transport.ErrUnreachable, err)
	}
	ctx, cancel := context.WithTimeout(round.Attach(t.ctx), timeout)
	defer cancel()
	return t.network.Call(ctx, MemberID(to).Node(), method, addMemberIDs(req, t.self, MemberID(to)))
}

// AppendEntries sends entries or a heartbeat, and records the acknowledgement. If the node is unreachable or has not
// started the replica, AppendEntries itself retries any message other than a heartbeat, for as long as this replica is
// the leader and the recipient is a member. If it returned the error, Raft would back off for up to ten seconds, and a
// recovered node would lag for that long.
func (t *raftTransport) AppendEntries(id raft.ServerID, _ raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	defer t.log.pause.around("AppendEntries")()
	var delay backoff.Exponential
	for {
		err := t.sendAppend(id, req, resp)
		absent := errors.Is(err, transport.ErrUnreachable) || errors.As(err, new(*transport.NotLeader))
		if !absent || isHeartbeat(req) || !t.stillReplicatesTo(id, req.Term) {
			return err
		}
		if !backoff.Sleep(t.ctx, delay.Next(initialAppendBackoff, t.timing.Heartbeat/2)) {
			return err
		}
	}
}

// stillReplicatesTo reports whether this replica is still the leader of term and id is still a member.
func (t *raftTransport) stillReplicatesTo(id raft.ServerID, term uint64) bool {
	r := t.raft.Load()
	return r != nil && r.State() == raft.Leader && r.CurrentTerm() == term &&
		slices.ContainsFunc(r.GetConfiguration().Configuration().Servers, func(s raft.Server) bool { return s.ID == id })
}

func (t *raftTransport) sendAppend(id raft.ServerID, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	round := t.awaitRound(MemberID(id), req)
	defer round.Leave()
	// A late heartbeat of a leader that has stepped down would postpone the election.
	deposed := round != nil && !t.stillReplicatesTo(id, req.Term)
	if err := t.checkHistory(MemberID(id), req.Term); err != nil {
		return err
	}
	if err := t.checkFirstEntries(id, req); err != nil {
		return err
	}
	// This answer bypasses recordAck. The follower has made no promise, so the lease must not be extended.
	if deposed || round == nil && t.notices.isRedundant(MemberID(id), req) {
		*resp = raft.AppendEntriesResponse{RPCHeader: rpcHeader(MemberID(id)), Term: req.Term, LastLog: req.PrevLogEntry, Success: true}
		return nil
	}
	t.paceEntries(MemberID(id), req)
	req.LeaderCommitIndex = min(req.LeaderCommitIndex, t.log.durableIndex())
	if len(req.Entries) > 0 && !t.pace.shouldSendCommit(MemberID(id)) {
		req.LeaderCommitIndex = 0 // the follower ignores a zero commit index
	}
	b, err := encodeAppend(t.group, req, maxAppendBytes)
	if err != nil {
		return err
	}
	timeout := t.timing.Heartbeat
	if !isHeartbeat(req) {
		timeout = appendTimeoutFactor * t.timing.Heartbeat
	}
	n := len(req.Entries)
	sent := t.clock.Now() // before sending, because the lease counts from this time
	if n > 0 {
		t.pace.begin(MemberID(id), sent)
	}
	answer, err := t.callInRound(round, id, methodAppend, timeout, b)
	if n > 0 {
		t.pace.end(MemberID(id), sent, err)
	} else if err != nil {
		t.pace.recordFailure(MemberID(id))
	}
	if err != nil {
		return err
	}
	promise, err := decodeAppendAnswer(MemberID(id), answer, resp)
	if err != nil {
		return err
	}
	if resp.Success && resp.Term == req.Term {
		match := uint64(0)
		if n > 0 {
			match = req.Entries[n-1].Index
		}
		t.lease.recordAck(MemberID(id), req.Term, sent, promise, match)
		t.notices.recordAck(MemberID(id), req, sent)
	}
	return nil
}

// paceEntries delays a request for a follower that is not needed for the quorum (see followerPacer). After the
// delay, it adds the newer entries and the newer commit index to the request.
func (t *raftTransport) paceEntries(to MemberID, req *raft.AppendEntriesRequest) {
	r, n := t.raft.Load(), len(req.Entries)
	if r == nil || n == 0 || n >= paceEntries {
		return
	}
	last := req.Entries[n-1].Index
	if t.log.bytesBetween(req.PrevLogEntry, last) >= paceBytes {
		return
	}
	if !t.pace.delay(t.ctx, to, t.self, t.lease.currentVoters(), func() bool { return r.CommitIndex() >= last }) {
		return
	}
	req.Entries = t.log.appendNewer(req.Entries, req.Term)
	last = req.Entries[len(req.Entries)-1].Index
	// Read the commit index before checking the term, which ensures that the index belongs to the request's term.
	// Cap the index at the last entry that the follower will have after this message.
	committed := min(r.CommitIndex(), last)
	if r.CurrentTerm() == req.Term {
		req.LeaderCommitIndex = max(req.LeaderCommitIndex, committed)
	}
}

// RequestVote requests a vote, unless campaigning would break a vote promise.
func (t *raftTransport) RequestVote(id raft.ServerID, _ raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	defer t.log.pause.around("RequestVote")()
	ok, transfer := t.promises.tryCampaign(t.self, req.Term)
	if !ok {
		return errors.New("this replica has promised its leader not to campaign")
	}
	b := encodeVote(t.group, req.Term, req.LastLogIndex, req.LastLogTerm, req.LeadershipTransfer && transfer)
	answer, err := t.call(id, methodVote, 2*t.timing.Election, b)
	if err != nil {
		return err
	}
	resp.RPCHeader = rpcHeader(MemberID(id))
	resp.Term, resp.Granted, err = decodeVoteAnswer(answer)
	if resp.Granted {
		t.gate.assumeFollowerLease() // if this replica wins, it must honor the old leader's follower leases
	}
	return err
}

// RequestPreVote asks whether a member would grant its vote.
func (t *raftTransport) RequestPreVote(id raft.ServerID, _ raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	defer t.log.pause.around("RequestPreVote")()
	b := encodeVote(t.group, req.Term, req.LastLogIndex, req.LastLogTerm, false)
	answer, err := t.call(id, methodPreVote, 2*t.timing.Election, b)
	if err != nil {
		return err
	}
	resp.RPCHeader = rpcHeader(MemberID(id))
	resp.Term, resp.Granted, err = decodeVoteAnswer(answer)
	return err
}

// InstallSnapshot sends a snapshot token. The follower then fetches the state itself.
func (t *raftTransport) InstallSnapshot(id raft.ServerID, _ raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	defer t.log.pause.around("InstallSnapshot")()
	if err := t.checkHistory(MemberID(id), req.Term); err != nil {
		return err
	}
	if err := t.checkSnapshotAge(id, req); err != nil {
		return err
	}
	token, err := io.ReadAll(io.LimitReader(data, tokenBytes))
	if err != nil {
		return err
	}
	release := t.log.retainFrom(req.LastLogIndex + 1)
	defer time.AfterFunc(retentionAfterInstall, release)
	answer, err := t.call(id, methodInstall, installTimeout, encodeInstall(t.group, req, token))
	if err != nil {
		return err
	}
	resp.RPCHeader = rpcHeader(MemberID(id))
	resp.Term, resp.Success, err = decodeVoteAnswer(answer)
	if err == nil && resp.Success {
		t.lease.recordAck(MemberID(id), req.Term, time.Time{}, 0, req.LastLogIndex)
	}
	return err
}

// TimeoutNow asks a follower to take over leadership. It gives up the leader lease first.
func (t *raftTransport) TimeoutNow(id raft.ServerID, _ raft.ServerAddress, _ *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	defer t.log.pause.around("TimeoutNow")()
	r := t.raft.Load()
	if r == nil {
		return ErrStopped
	}
	term := r.CurrentTerm()
	// The follower may be elected, and commit writes, before this replica hears of it.
	t.lease.beginTransfer(term)
	// The term is checked after the lease is given up. The message must name a term that this replica has led, because its
	// recipient overrides the promises of that term.
	if r.State() != raft.Leader || r.CurrentTerm() != term {
		return raft.ErrNotLeader
	}
	resp.RPCHeader = rpcHeader(MemberID(id))
	_, err := t.call(id, methodTimeoutNow, t.timing.Election, encodeNumber(t.group, term))
	return err
}

func isHeartbeat(req *raft.AppendEntriesRequest) bool {
	return req.PrevLogEntry == 0 && req.PrevLogTerm == 0 && len(req.Entries) == 0 && req.LeaderCommitIndex == 0
}

// handle passes a message to Raft and waits for the response.
func (t *raftTransport) handle(ctx context.Context, command any, data io.Reader) (any, error) {
	t.log.pause.beforeMessage(command)
	answers := make(chan raft.RPCResponse, 1)
	rpc := raft.RPC{Command: command, Reader: data, RespChan: answers}
	select {
	case t.incoming <- rpc:
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-t.ctx.Done():
		return nil, ErrStopped
	}
	return t.awaitResponse(ctx, answers)
}

func (t *raftTransport) awaitResponse(ctx context.Context, answers <-chan raft.RPCResponse) (any, error) {
	select {
	case a := <-answers:
		return a.Response, a.Error
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-t.ctx.Done():
		return nil, ErrStopped
	}
}

// handleHeartbeat answers a heartbeat without involving Raft's main goroutine, which may be blocked on the disk. A
// heartbeat that would change the term, role or leader is passed to the main goroutine instead.
func (t *raftTransport) handleHeartbeat(ctx context.Context, from MemberID, req *raft.AppendEntriesRequest) (any, error) {
	r, h := t.raft.Load(), t.heartbeat.Load()
	if r == nil || h == nil || r.State() != raft.Follower || r.CurrentTerm() != req.Term {
		return t.handle(ctx, req, nil)
	}
	if _, leader := r.LeaderWithID(); MemberID(leader) != from {
		return t.handle(ctx, req, nil)
	}
	answers := make(chan raft.RPCResponse, 1)
	answered := t.log.fence.within(req.Term, func() {
		t.log.pause.before("Heartbeat")
		(*h)(raft.RPC{Command: req, RespChan: answers})
	})
	if !answered {
		return t.handle(ctx, req, nil)
	}
	return t.awaitResponse(ctx, answers)
}

func (t *raftTransport) handleAppend(ctx context.Context, from MemberID, b []byte) ([]byte, error) {
	req, err := decodeAppend(from, b)
	if err != nil {
		return nil, err
	}
	if len(req.Entries) > 0 && t.raft.Load() != nil {
		if err := t.waitForBacklog(ctx); err != nil {
			return nil, err
		}
	}
	newest := req.PrevLogTerm
	for _, entry := range req.Entries {
		newest = max(newest, entry.Term)
	}
	if newest > req.Term {
		t.logger.Error("rejected an implausible Raft message", "from", from, "term", req.Term, "entry's term", newest)
		return nil, fmt.Errorf("entry of term %d in a message of term %d: %w", newest, req.Term, errImplausible)
	}
	if err := t.checkPlausible(from, req.Term, max(req.PrevLogEntry, req.LeaderCommitIndex)); err != nil {
		return nil, err
	}
	received := t.clock.Now()
	var answer any
	if isHeartbeat(req) {
		answer, err = t.handleHeartbeat(ctx, from, req)
	} else {
		answer, err = t.appendEntries(ctx, req)
	}
	if err != nil {
		return nil, err
	}
	resp, ok := answer.(*raft.AppendEntriesResponse)
	if !ok {
		return nil, fmt.Errorf("unexpected AppendEntries response type %T", answer)
	}
	var promise time.Duration
	if n := len(req.Entries); n > 0 && resp.Success {
		if err := t.log.waitDurable(req.Entries[n-1].Index); err != nil {
			return nil, err
		}
	}
	if resp.Success && resp.Term == req.Term {
		// The promise is recorded before the answer is sent. The leader relies on it as soon as the answer arrives.
		promise = t.promises.acknowledge(from, req.Term)
		if req.LeaderCommitIndex > 0 {
			t.staleness.recordCommit(t.log.lastApplied(req.LeaderCommitIndex), received)
		}
	}
	return encodeAppendAnswer(resp, promise), nil
}

// candidateHeader returns the header with which a vote request is passed to Raft. The header carries the ID of a
// known voter in place of the candidate's own ID.
//
// Raft votes only for candidates that it knows as voters. Without the substitution, a replica that has not yet
// learned of a new member's promotion would reject that member. No leader could then be elected if the replica and
// the new member are the only possible majority and only the new member can win.
//
// Substituting the ID is safe because Raft's term and log checks still decide the vote, and those checks reject
// removed members.
func (t *raftTransport) candidateHeader(from MemberID) raft.RPCHeader {
	h := rpcHeader(from)
	if r := t.raft.Load(); r != nil {
		if voters := votersOf(r.GetConfiguration().Configuration()); len(voters) > 0 {
			h.ID = []byte(voters[0])
		}
	}
	return h
}

func (t *raftTransport) handleVote(ctx context.Context, from MemberID, b []byte) ([]byte, error) {
	term, lastIndex, lastTerm, transfer, err := decodeVote(b)
	if err == nil {
		err = t.checkPlausible(from, max(term, lastTerm), lastIndex)
	}
	if err != nil {
		return nil, err
	}
	if !transfer {
		if err := t.promises.waitStartupGrace(ctx); err != nil {
			return nil, err
		}
	}
	if !t.promises.beginVote(from, term, transfer) {
		return encodeVoteAnswer(t.currentTerm(), false), nil
	}
	granted := false
	defer func() { t.promises.endVote(term, granted) }()
	// Raft may grant the vote once it has the request, so wait for its response even if the caller cancels.
	answer, err := t.handle(context.WithoutCancel(ctx), &raft.RequestVoteRequest{
		RPCHeader: t.candidateHeader(from), Term: term,
		LastLogIndex: lastIndex, LastLogTerm: lastTerm, LeadershipTransfer: transfer,
	}, nil)
	if err != nil {
		return nil, err
	}
	resp, ok := answer.(*raft.RequestVoteResponse)
	if !ok {
		return nil, fmt.Errorf("unexpected RequestVote response type %T", answer)
	}
	granted = resp.Granted
	return encodeVoteAnswer(resp.Term, resp.Granted), nil
}

func (t *raftTransport) handlePreVote(ctx context.Context, from MemberID, b []byte) ([]byte, error) {
	term, lastIndex, lastTerm, _, err := decodeVote(b)
	if err == nil {
		err = t.checkPlausible(from, max(term, lastTerm), lastIndex)
	}
	if err != nil {
		return nil, err
	}
	if err := t.promises.waitStartupGrace(ctx); err != nil {
		return nil, err
	}
	if !t.promises.mayPreVote(from, term) {
		return encodeVoteAnswer(t.currentTerm(), false), nil
	}
	if err := t.clearCandidatesLeader(ctx); err != nil {
		return nil, err
	}
	answer, err := t.handle(ctx, &raft.RequestPreVoteRequest{
		RPCHeader: t.candidateHeader(from), Term: term, LastLogIndex: lastIndex, LastLogTerm: lastTerm,
	}, nil)
	if err != nil {
		return nil, err
	}
	resp, ok := answer.(*raft.RequestPreVoteResponse)
	if !ok {
		return nil, fmt.Errorf("unexpected RequestPreVote response type %T", answer)
	}
	return encodeVoteAnswer(resp.Term, resp.Granted), nil
}

// clearCandidatesLeader makes a candidate forget its leader. The target of a leadership transfer stays a candidate if it hears from
// another winner of the election, and Raft then keeps that leader without any timeout. It would reject all pre-votes, even long
// after the leader has died. A heartbeat without a sender clears the leader. The vote promises do not depend on it.
func (t *raftTransport) clearCandidatesLeader(ctx context.Context) error {
	r := t.raft.Load()
	if r == nil {
		return nil
	}
	term := r.CurrentTerm()
	if _, leader := r.LeaderWithID(); leader == "" || r.State() != raft.Candidate {
		return nil
	}
	_, err := t.handle(ctx, &raft.AppendEntriesRequest{RPCHeader: rpcHeader(""), Term: term}, nil)
	return err
}

func (t *raftTransport) handleInstall(ctx context.Context, from MemberID, b []byte) ([]byte, error) {
	req, token, err := decodeInstall(from, b)
	if err == nil {
		err = t.checkPlausible(from, req.Term, req.LastLogIndex)
	}
	if err != nil {
		return nil, err
	}
	if has, err := t.hasSnapshotEntry(ctx, req); err != nil {
		return nil, err
	} else if has {
		return encodeVoteAnswer(req.Term, true), nil
	}
	answer, err := t.handle(ctx, req, bytes.NewReader(token))
	if err != nil {
		return nil, err
	}
	resp, ok := answer.(*raft.InstallSnapshotResponse)
	if !ok {
		return nil, fmt.Errorf("unexpected InstallSnapshot response type %T", answer)
	}
	return encodeVoteAnswer(resp.Term, resp.Success), nil
}

// handleTimeoutNow accepts a leadership transfer only if its term is still current, because the message may have
// been delayed.
func (t *raftTransport) handleTimeoutNow(ctx context.Context, from MemberID, b []byte) ([]byte, error) {
	r := newMessageReader(b)
	term := r.Fixed64()
	if err := r.Done(); err != nil {
		return nil, err
	}
	if now := t.currentTerm(); now != term {
		return nil, fmt.Errorf("leadership transfer of term %d arrived in term %d", term, now)
	}
	// The transfer is recorded before Raft campaigns. Otherwise tryCampaign would hold this replica to its promise.
	t.promises.recordTransfer(term)
	t.lastTransfer.Store(&Role{Leader: from.Node(), Term: term})
	_, err := t.handle(ctx, &raft.TimeoutNowRequest{RPCHeader: rpcHeader(from)}, nil)
	return nil, err
}

// maxTermJump and maxIndexJump limit how far a peer's term and log index may be ahead of this replica's. A correct
// peer never comes close to the limits. Without them, one bad message could disable the Raft group for good: a
// replica never lowers its term, and no election can follow the largest possible term.
const (
	maxTermJump  = 1 << 32
	maxIndexJump = 1 << 48
)

// checkPlausible rejects a term or index that a correct peer could not have sent.
func (t *raftTransport) checkPlausible(from MemberID, term, index uint64) error {
	own, err := t.log.LastIndex()
	if err != nil {
		return err
	}
	if term < t.currentTerm()+maxTermJump && index < own+maxIndexJump {
		return nil
	}
	t.logger.Error("rejected an implausible Raft message", "from", from, "term", term, "index", index)
	return fmt.Errorf("term %d, index %d: %w", term, index, errImplausible)
}

var errImplausible = errors.New("too far ahead to be plausible")

func (t *raftTransport) currentTerm() uint64 {
	if r := t.raft.Load(); r != nil {
		return r.CurrentTerm()
	}
	return 0
}
